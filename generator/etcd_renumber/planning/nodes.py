"""Derives what a move of the whole cluster needs from the mapping and the facts."""

from __future__ import annotations

from etcd_renumber.model.about_cluster import AboutCluster, merged
from etcd_renumber.model.about_host import AboutHost
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.nodes import Addons, Node


def host_facts(cluster: Cluster) -> dict[str, AboutHost]:
    """Return the host.txt of each member and worker that has one, by name."""
    return {name: facts.about for name, facts in cluster.facts.items() if facts.about} | dict(cluster.workers)


def cluster_facts(cluster: Cluster) -> AboutCluster:
    """Return what the members read from the API."""
    return merged(facts.about.cluster for facts in cluster.facts.values() if facts.about)


def nodes_of(cluster: Cluster) -> dict[str, Node]:
    """Return the members and then the workers, by name."""
    hosts = (*cluster.mapping.members, *cluster.mapping.workers)
    return {
        host.name: Node(host.name, host.name, host.old, host.new, old_stays=host.old_stays)
        for host in hosts
        if host.old and host.new
    }


def addons_of(cluster: Cluster) -> Addons:
    """Return what the facts show about the cluster's add-ons."""
    return Addons()
