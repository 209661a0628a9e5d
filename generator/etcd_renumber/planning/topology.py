"""Derives the topology of a cluster, or of one of its members, from the mapping and the facts."""

from __future__ import annotations

from etcd_renumber.model.change import Cluster, Member
from etcd_renumber.model.topology import Topology
from etcd_renumber.planning.shape import api_flags


def topology_of(cluster: Cluster, member: Member | None = None) -> Topology:
    """Return the topology of the whole cluster, or as it applies to one member."""
    mapping = cluster.mapping
    addons, nodes_move = cluster.addons, any(node.moves for node in cluster.nodes.values())
    api_moves = bool(mapping.moves() or mapping.api_address)
    everywhere = list(cluster.facts.values())
    here = [cluster.facts[member.name]] if member else everywhere
    return Topology(
        etcd_service=any(facts.unit_files for facts in here),
        has_kubelet=not any(facts.unit_files and not facts.manifests for facts in here),
        external_etcd=not any(api_flags(facts) for facts in everywhere),
        has_api_clients=bool(mapping.apiservers),
        may_have_load_balancer=not all(cluster.network(name).connects_directly for name in cluster.facts),
        one_address_at_a_time=mapping.addresses == "replace",
        updates_configmaps=mapping.objects != "list",
        narrows_certificates=mapping.certificates != "wide",
        moves_cluster=mapping.moves_cluster,
        recovers=mapping.recovers,
        moves_api=api_moves,
        automates_network=mapping.host_network == "auto",
        single_api_server=len(mapping.members) == 1,
        external_endpoint=addons.external_endpoint and api_moves,
        moves_calico=nodes_move and addons.plugin == "calico",
        limits_node_ports=nodes_move and addons.limits_node_ports,
        server_tls_bootstrap=nodes_move and addons.server_tls_bootstrap,
    )
