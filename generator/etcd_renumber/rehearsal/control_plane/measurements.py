"""Measures the control plane after the last step: Leases, Nodes, API writes and references to old addresses."""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise

from etcd_renumber.model.control_plane_run import ControlPlane, ControlPlaneHost, Lease
from etcd_renumber.model.method import Method
from etcd_renumber.model.run import StepRecord
from etcd_renumber.rehearsal.control_plane.remaining_references import find_remaining_references
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad

LEADERS = ("kube-controller-manager", "kube-scheduler")
# How long to wait for the Leases. A Node's Lease is renewed every 10 s.
LEASE_TIMEOUT_SECONDS = 60.0
# The longest acceptable time without an acknowledged API write, with three or more hosts behind a load balancer.
MAX_WRITE_GAP_SECONDS = 10.0


def wait_for_leases(cluster: LabCluster, load: ApiLoad) -> list[Lease]:
    """Wait up to a minute for the leader and Node Leases to be renewed, and return their state."""
    ended = time.monotonic()
    names = [*LEADERS, *(node.name for node in (*cluster.spec.nodes, *cluster.spec.workers))]
    while not all(load.renewals(name, ended) for name in names) and time.monotonic() - ended < LEASE_TIMEOUT_SECONDS:
        time.sleep(0.2)
    return [_measure_lease(load, name, ended) for name in names]


def _measure_lease(load: ApiLoad, name: str, ended: float) -> Lease:
    times = load.renewals(name)
    until = [*times, ended] if times and times[-1] < ended else times
    longest = max((after - before for before, after in pairwise([load.began, *until])), default=0.0)
    return Lease(name, len(times), round(longest, 1), bool(load.renewals(name, ended)))


def hosts(cluster: LabCluster, load: ApiLoad) -> list[ControlPlaneHost]:
    """Return each host's downtimes and the InternalIP of its Node.

    The InternalIP is empty if the API does not report one, or if the host runs only etcd.
    """
    result = cluster.kubectl("get", "nodes", "-o", "json")
    nodes = json.loads(result.out)["items"] if result.exit == 0 else []
    addresses = {item["metadata"]["name"]: item.get("status", {}).get("addresses", []) for item in nodes}
    return [
        ControlPlaneHost(
            node.name,
            tuple(round(s, 1) for s in load.downtimes("ready", node.name)),
            tuple(round(s, 1) for s in load.downtimes("etcd", node.name)),
            next((a["address"] for a in addresses.get(node.name, []) if a["type"] == "InternalIP"), ""),
            (*(("api",) if node in cluster.spec.nodes else ()), *(("etcd",) if node in cluster.spec.members else ())),
        )
        for node in cluster.spec.control_plane
    ]


def with_api(steps: Sequence[StepRecord], start_time: float, load: ApiLoad) -> list[StepRecord]:
    """Add to each step the longest time without an API write, and the downtime of its host's API server."""
    return [
        replace(
            step,
            api_gap=round(load.largest_gap(start_time + step.at, start_time + step.at + step.seconds), 3),
            api_away=round(
                sum(load.downtimes("ready", step.host, start_time + step.at, start_time + step.at + step.seconds)), 1
            ),
        )
        for step in steps
    ]


def faults(
    cluster: LabCluster,
    load: ApiLoad,
    method: Method,
    observed_hosts: list[ControlPlaneHost],
    leases: list[Lease],
    lost: list[str],
) -> list[str]:
    """Return a message for each check of the control plane that failed."""
    messages = [f"{len(lost)} acknowledged API writes were lost; the first is {lost[0]}"] if lost else []
    messages += [
        f"the Lease {lease.name} was not renewed within {LEASE_TIMEOUT_SECONDS:g} s after the last step"
        for lease in leases
        if not lease.at_the_end
    ]
    expected_ips = {node.name: str(node.new) for node in cluster.spec.nodes}
    messages += [
        f"the Node {host.name} has the InternalIP {host.internal_ip or 'none'}, expected {expected_ips[host.name]}"
        for host in observed_hosts
        if host.name in expected_ips and host.internal_ip != expected_ips[host.name]
    ]
    gap = load.largest_gap()
    if (
        method.needs_quorum
        and len(cluster.spec.nodes) > 2
        and cluster.spec.endpoint == "lb"
        and gap > MAX_WRITE_GAP_SECONDS
    ):
        messages.append(f"no API write was acknowledged for {gap:.1f} s, despite {len(cluster.spec.nodes)} API servers")
    return messages


def control_plane(
    cluster: LabCluster,
    load: ApiLoad,
    runs_user_files: bool,
    observations: tuple[list[ControlPlaneHost], list[Lease], list[str]],
    differences: list[str],
    start_time: float,
) -> ControlPlane:
    """Return all measurements for the run record. `start_time` is the start of the first step."""
    hosts, leases, lost = observations
    gap_start, gap = load.gaps()[0]
    return ControlPlane(
        kubernetes=cluster.spec.version,
        own_bytes=runs_user_files,
        endpoint=cluster.spec.control_plane_endpoint,
        acked=len(load.acked),
        failed=len(load.failed),
        timeouts=len(load.timeouts),
        refused=len(load.refused),
        lost_count=len(lost),
        gap=round(gap, 3),
        gap_at=round(gap_start - start_time, 3),
        hosts=tuple(hosts),
        leases=tuple(leases),
        left=tuple(find_remaining_references(cluster)),
        unlike=tuple(differences),
    )
