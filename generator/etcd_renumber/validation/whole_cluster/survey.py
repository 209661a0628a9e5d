"""Combines the nodes of a move of the whole cluster with their facts, for the checks in this package."""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import ip_network

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.cluster_facts import ClusterFacts
from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.nodes import Addons, Node
from etcd_renumber.planning.nodes import addons_of, cluster_facts_of, host_facts_of, nodes_of
from etcd_renumber.planning.ranges import Network


@dataclass(frozen=True)
class NodeSurvey:
    """The nodes and their facts.

    `hosts` are the nodes whose facts are complete. `departing` are the old addresses that stop working.
    """

    cluster: Cluster
    nodes: list[Node]
    hosts: list[tuple[Node, HostFacts]]
    api: ClusterFacts
    addons: Addons
    departing: frozenset[Address]

    @property
    def mapping(self) -> Mapping:
        """The cluster's mapping."""
        return self.cluster.mapping


def survey_of(cluster: Cluster) -> NodeSurvey:
    """Return the survey of a cluster whose mapping moves the whole cluster."""
    nodes = list(nodes_of(cluster).values())
    facts = host_facts_of(cluster)
    hosts = [(node, about) for node in nodes if (about := facts.get(node.name)) and about.role]
    departing = {node.old for node in nodes if node.loses_address}
    if api := cluster.mapping.api_address:
        departing.add(api.old)
    return NodeSurvey(cluster, nodes, hosts, cluster_facts_of(cluster), addons_of(cluster), frozenset(departing))


def subnets_before(about: HostFacts) -> list[Network]:
    """Return the subnets in which the host has an address of its own. A VIP does not count."""
    vips = {vip for vip, _ in about.vips}
    return [own.network for own, _ in about.interfaces if own.ip not in vips]


def subnets_after(node: Node, about: HostFacts) -> list[Network]:
    """Return the subnets in which the host has an address of its own after the change."""
    gone = {vip for vip, _ in about.vips} | ({node.old} if node.loses_address else set())
    subnets = [own.network for own, _ in about.interfaces if own.ip not in gone]
    if node.new_link:
        subnets.append(ip_network((node.new, node.new_link.prefix), strict=False))
    return subnets


def leaves_subnet_of(address: Address, node: Node, about: HostFacts) -> bool:
    """Return whether this address is in a subnet of the host before the change, and in none afterwards."""
    was_inside = any(address in subnet for subnet in subnets_before(about))
    return was_inside and not any(address in subnet for subnet in subnets_after(node, about))
