"""Derives the roles of each host from the mapping and the facts."""

from __future__ import annotations

from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import ControlPlaneNode
from etcd_renumber.model.roles import ETCD_ONLY, STACKED, Roles
from etcd_renumber.planning.host_layout import api_flags


def server_roles_of(cluster: Cluster) -> dict[str, Roles]:
    """Return the roles of each server by name, in the order of the mapping."""
    mapping = cluster.mapping
    with_api = {name for name, facts in cluster.facts.items() if api_flags(facts)}
    # If only the members move, all of them get the same phases.
    if not mapping.moves_cluster:
        return {member.name: STACKED if with_api else ETCD_ONLY for member in mapping.members}
    return {
        server.name: Roles(
            member=not isinstance(server, ControlPlaneNode),
            control_plane=server.name in with_api,
            node=server.name in with_api or _is_kubernetes_node(cluster, server.name),
        )
        for server in mapping.servers
    }


def control_plane_of(cluster: Cluster) -> list[str]:
    """Return the names of the servers that run kube-apiserver."""
    return [name for name, roles in server_roles_of(cluster).items() if roles.control_plane]


def _is_kubernetes_node(cluster: Cluster, name: str) -> bool:
    # A cluster from change.json has its nodes, but no host.txt.
    if node := cluster.nodes.get(name):
        return node.is_kubernetes_node
    about = cluster.facts[name].about
    return about is None or about.is_kubernetes_node
