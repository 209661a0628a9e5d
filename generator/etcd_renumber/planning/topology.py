"""Derives the topology of a cluster, or of one of its servers, from the mapping and the facts."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.change import Cluster, Facts
from etcd_renumber.model.endpoint_drivers import VIP_KINDS
from etcd_renumber.model.name_servers import new_name_servers_of
from etcd_renumber.model.roles import STACKED, Roles
from etcd_renumber.model.topology import Topology
from etcd_renumber.planning.host_layout import api_flags
from etcd_renumber.planning.roles import control_plane_of, server_roles_of
from etcd_renumber.plugins.registry import PLUGINS_BY_NAME


def topology_of(cluster: Cluster) -> Topology:
    """Return the topology of the whole cluster."""
    mapping = cluster.mapping
    addons = cluster.addons
    nodes_move = any(node.moves and node.is_kubernetes_node for node in cluster.nodes.values())
    api_moves = bool(mapping.moves() or mapping.api_address)
    has_new_name_servers = any(new_name_servers_of(node, mapping) for node in cluster.nodes.values())
    all_facts = cluster.facts.values()
    return Topology(
        mapping=mapping,
        is_stacked=all(roles == STACKED for roles in server_roles_of(cluster).values()),
        etcd_service=any(facts.unit_files for facts in all_facts),
        has_kubelet=all(_has_kubelet(facts) for facts in all_facts),
        external_etcd=not any(api_flags(facts) for facts in all_facts),
        has_api_clients=bool(mapping.apiservers),
        may_have_load_balancer=not all(cluster.network(name).connects_directly for name in cluster.facts),
        one_address_at_a_time=mapping.addresses == "replace",
        updates_configmaps=mapping.objects != "list",
        narrows_certificates=mapping.certificates != "wide",
        moves_cluster=mapping.moves_cluster,
        recovers=mapping.recovers,
        cuts_over=mapping.cuts_over,
        moves_api=api_moves,
        automates_network=mapping.host_network == "auto",
        phases_with_edits=frozenset(edit.phase for edit in cluster.references.edits),
        has_early_edits=mapping.cuts_over and bool(cluster.references.early_edits),
        has_name_servers=any(node.name_servers for node in cluster.nodes.values()),
        switches_name_servers=mapping.host_network == "auto" and has_new_name_servers,
        vip_managers=addons.vip_managers,
        edits_vip_files=any(node.files_of(*VIP_KINDS) for node in cluster.nodes.values()),
        moves_vip_daemon_set=bool(addons.vip_daemon_set) and not mapping.repairs,
        single_api_server=len(control_plane_of(cluster)) == 1,
        single_member=len(mapping.members) == 1,
        external_endpoint=addons.external_endpoint and api_moves,
        plugin=addons.plugin,
        plugin_hooks=frozenset(PLUGINS_BY_NAME[addons.plugin].functions(addons.plugin_setup) if nodes_move else ()),
        limits_node_ports=nodes_move and addons.limits_node_ports and not mapping.cuts_over,
        server_tls_bootstrap=nodes_move and addons.server_tls_bootstrap,
    )


def server_topology_of(topology: Topology, facts: Facts, roles: Roles) -> Topology:
    """Return the cluster's topology as it applies to the server with these facts."""
    has_kubelet = _has_kubelet(facts) or (topology.moves_cluster and roles.node)
    return replace(topology, roles=roles, etcd_service=bool(facts.unit_files), has_kubelet=has_kubelet)


def _has_kubelet(facts: Facts) -> bool:
    return bool(facts.manifests) or not facts.unit_files
