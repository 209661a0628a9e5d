"""Derives what a move of the whole cluster needs from the mapping and the facts."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.cluster_facts import ClusterFacts, merge_cluster_facts
from etcd_renumber.model.host_facts import HostFacts, Link
from etcd_renumber.model.mapping import Network
from etcd_renumber.model.nodes import Addons, Node
from etcd_renumber.planning.addons import addons_from
from etcd_renumber.planning.host_network import link_for
from etcd_renumber.planning.node_files import FileSelector

NO_FACTS = HostFacts()


def host_facts_of(cluster: Cluster) -> dict[str, HostFacts]:
    """Return the host.txt of each server and worker that has one, by name."""
    return {name: facts.about for name, facts in cluster.facts.items() if facts.about} | dict(cluster.workers)


def cluster_facts_of(cluster: Cluster) -> ClusterFacts:
    """Return what the control plane nodes read from the API."""
    return merge_cluster_facts(facts.about.cluster for facts in cluster.facts.values() if facts.about)


def nodes_of(cluster: Cluster) -> dict[str, Node]:
    """Return the servers and then the workers, by name. A worker without addresses is left out."""
    mapping = cluster.mapping
    facts = host_facts_of(cluster)
    selector = FileSelector(mapping)
    nodes = {}
    for host in mapping.nodes:
        if host.old and host.new:
            about = facts.get(host.name, NO_FACTS)
            node = Node(host.name, about.node_name or host.name, host.old, host.new, old_stays=host.old_stays)
            node = replace(node, name_servers=about.name_servers, is_kubernetes_node=about.is_kubernetes_node)
            node = _with_network(node, about, mapping.networks)
            nodes[host.name] = replace(node, files=tuple(selector.files_of(node, about)))
    return nodes


def addons_of(cluster: Cluster) -> Addons:
    """Return what the facts show about the cluster's add-ons."""
    of_nodes = [about for about in host_facts_of(cluster).values() if about.is_kubernetes_node]
    return addons_from(cluster, of_nodes, cluster_facts_of(cluster))


def _with_network(node: Node, about: HostFacts, networks: Sequence[Network]) -> Node:
    old_link = link_for(about, node.old)
    if not node.moves:
        return replace(node, old_link=old_link, new_link=old_link)

    network = _network_of(node, networks)
    has_new_address = about.interface_of(node.new) is not None
    new_link = link_for(about, node.new) if has_new_address else _link_to_add(node.new, old_link, about, network)
    old_gateway = about.gateway_behind(node.old)
    new_gateway = network.gateway if network else None
    if None in (old_gateway, new_gateway) or old_gateway == new_gateway:
        old_gateway = new_gateway = None
    return replace(
        node,
        old_link=old_link or new_link,
        new_link=new_link,
        old_gateway=old_gateway,
        new_gateway=new_gateway,
        has_new_address=has_new_address,
    )


def _network_of(node: Node, networks: Sequence[Network]) -> Network | None:
    """Return the entry for the node's new address. Several old subnets may be merged into one."""
    candidates = [network for network in networks if node.new in network.new]
    return max(candidates, key=lambda network: (node.old in network.old, network.new.prefixlen), default=None)


def _link_to_add(new: Address, old_link: Link | None, about: HostFacts, network: Network | None) -> Link | None:
    """Return the link for a new address: an interface that is already in its subnet, or else that of the old one."""
    link = link_for(about, new) or old_link
    return Link(network.new.prefixlen, link.interface) if link and network else link
