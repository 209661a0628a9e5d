"""Checks what depends on the method: the downtime to expect, and the limits of a restore."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_network

from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.methods import method_of
from etcd_renumber.methods.rolling import WRITE_PAUSE_DURATION
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.quorum import describe_write_pause, quorum_and_tolerance_of
from etcd_renumber.planning.host_network import host_network_of
from etcd_renumber.validation.entries import location_of

# The prefix length that is assumed if the facts do not show one.
USUAL_PREFIX = {4: 24, 6: 64}
CONTROL_PLANE_PODS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
MANUAL_RESTORE_HINT = (
    "this is not supported, so restore manually. If a majority of the members still has its data, use `method: "
    "rolling` or `method: bridge`, which lose no data"
)


def check_availability(cluster: Cluster) -> Iterator[Problem]:
    """Yield the downtime that the operator must plan for, or an error if nothing changes."""
    mapping = cluster.mapping
    if not mapping.all_moves():
        yield Problem(
            "no member, worker or API address changes, so there is nothing to do",
            *location_of(mapping, "members"),
            "write `new:` for each member that moves. To move a worker, write `old:` and `new:` for it under "
            "`workers`. To move a VIP or a load balancer, add `api_address: {old: ADDRESS, new: ADDRESS}`",
            code="nothing-to-change",
        )
    if mapping.moving_members and method_of(mapping).keeps_quorum:
        yield from _check_fault_tolerance(cluster)
        yield from _check_routes_between_networks(cluster)


def _check_fault_tolerance(cluster: Cluster) -> Iterator[Problem]:
    """Warn if a restart interrupts the cluster. With one or two members, the quorum needs every member."""
    mapping = cluster.mapping
    size = len(mapping.members)
    where = location_of(mapping, "members")
    if size == 1 and mapping.moves_cluster:
        fact = "the cluster has one control plane node, so the API pauses during its `move`, normally for under 30 s"
        hint = "pods and Services keep working. Schedule the change for a time without deployments"
        yield Problem(fact, *where, hint, "warning", code="api-pauses")
    elif quorum_and_tolerance_of(size)[1] == 0:
        pause = f"for {describe_write_pause(WRITE_PAUSE_DURATION, cluster.election_timeouts)} during each move"
        if mapping.addresses == "replace":
            pause = "from each `leave` until that host has its new address and its `move` has run"
        fact = f"a {size}-member cluster has no fault tolerance: it accepts no writes {pause}"
        hint = "schedule the change for a time of low load. The steps are the same as for a larger cluster"
        yield Problem(fact, *where, hint, "warning", code="no-fault-tolerance")


def _check_routes_between_networks(cluster: Cluster) -> Iterator[Problem]:
    mapping = cluster.mapping
    leaving = [member for member in mapping.members if _changes_subnet(cluster, member)]
    if mapping.addresses == "replace" and len(mapping.members) > 1 and leaving:
        yield Problem(
            f"`addresses: replace` needs routes between the old and the new network: {leaving[0].new} must reach the "
            "members that have not moved. No step can check this before the first member is down",
            *location_of(mapping, "addresses"),
            "test it from another host in the new network. If the networks cannot be connected, the cluster will be "
            "down for a while: plan a cut-over with `collect --to CIDR --cutover`",
            "warning",
            code="replace-needs-routes",
        )


def _changes_subnet(cluster: Cluster, member: Member) -> bool:
    link = host_network_of(cluster.facts[member.name].about, member, cluster.mapping).old_link
    prefix = link.prefix if link else USUAL_PREFIX[member.old.version]
    return member.new not in ip_network((member.old, prefix), strict=False)


def check_restore(cluster: Cluster) -> Iterator[Problem]:
    """Refuse control plane pods that `quiesce` would leave running. It moves four manifests away by their names."""
    for name, facts in cluster.facts.items():
        for file, text in facts.manifests.items():
            program = process_of_pod(text)
            if program.name[:15] in {pod[:15] for pod in CONTROL_PLANE_PODS} and not (
                file.removesuffix(".yaml") in CONTROL_PLANE_PODS and program.argv
            ):
                yield Problem(
                    f"{file} on {name} runs {program.name}, but `restore` recognizes this pod only by kubeadm's "
                    "file name and command",
                    "",
                    "method",
                    MANUAL_RESTORE_HINT,
                    code="restore-nonstandard-pod",
                )
