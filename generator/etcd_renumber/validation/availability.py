"""What is unavailable during a change that keeps the cluster running, and whether there is anything to change."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_network

from etcd_renumber.methods import METHODS
from etcd_renumber.methods.rolling import NO_WRITES
from etcd_renumber.model.change import Cluster, Member
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.quorum import silence, tolerance
from etcd_renumber.planning.host_network import host_network
from etcd_renumber.validation.entries import RECOVER, location

# The prefix length that is assumed if the facts do not show one.
USUAL_PREFIX = {4: 24, 6: 64}


def availability_rules(cluster: Cluster) -> Iterator[Problem]:
    """Yield the outages that the operator must plan for."""
    mapping = cluster.mapping
    if not mapping.all_moves():
        yield Problem(
            "no member, worker or API address changes, so there is nothing to do",
            *location(mapping, "members"),
            "write `new:` for each member that moves. To move a worker, write `old:` and `new:` for it under "
            "`workers`. To move a VIP or a load balancer, add `api_address: {old: ADDRESS, new: ADDRESS}`",
            code="nothing-to-change",
        )
    if mapping.moves() and METHODS[mapping.method].keeps_quorum:
        yield from _restarts(cluster)
        yield from _routes_between_networks(cluster)


def _restarts(cluster: Cluster) -> Iterator[Problem]:
    """One or two members have no failure to spare, and a restart is one."""
    mapping = cluster.mapping
    size, where = len(mapping.members), location(mapping, "members")
    if size == 1 and mapping.moves_cluster:
        fact = "the cluster has one control plane node, so the API pauses during its `move`, normally for under 30 s"
        hint = "pods and Services keep working. Schedule the change for a time without deployments"
        yield Problem(fact, *where, hint, "warning", code="api-pauses")
    elif tolerance(size)[1] == 0:
        pause = f"for {silence(NO_WRITES, cluster.election_timeouts)} during each move"
        if mapping.addresses == "replace":
            pause = "from each `leave` until that host has its new address and its `move` has run"
        fact = f"a {size}-member cluster has no fault tolerance: it accepts no writes {pause}"
        hint = "schedule the change for a time of low load. The steps are the same as for a larger cluster"
        yield Problem(fact, *where, hint, "warning", code="no-fault-tolerance")


def _routes_between_networks(cluster: Cluster) -> Iterator[Problem]:
    mapping = cluster.mapping
    leaving = [member for member in mapping.members if _changes_subnet(cluster, member)]
    if mapping.addresses == "replace" and len(mapping.members) > 1 and leaving:
        yield Problem(
            f"`addresses: replace` needs routes between the old and the new network: {leaving[0].new} must reach the "
            "members that have not moved. No step can check this before the first member is down",
            *location(mapping, "addresses"),
            "test it from another host in the new network. If the networks cannot be connected, the cluster will be "
            f"down for a while: change the addresses of all hosts at once, then use {RECOVER} or `method: bridge`",
            "warning",
            code="replace-needs-routes",
        )


def _changes_subnet(cluster: Cluster, member: Member) -> bool:
    link = host_network(cluster.facts[member.name].about, member, cluster.mapping).old_link
    prefix = link.prefix if link else USUAL_PREFIX[member.old.version]
    return member.new not in ip_network((member.old, prefix), strict=False)
