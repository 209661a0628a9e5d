"""Compares `etcd-renumber recover` and a cut-over with a plain reboot of the same cluster."""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import redirect_stdout
from dataclasses import dataclass
from pathlib import Path

from bench.whole_cluster import RUNS
from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.bring_up import running_cluster
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.probe_log import SILENCE, Route
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_cutover import (
    NEW_LINK,
    OLD_LINK,
    before_references,
    carry_nodes,
    plan_cutover,
    run_until_shutdown,
    wait_for_success,
)
from harness.lab_move import SINGLE, WHOLE, WHOLE_WITH_APPLICATIONS
from harness.lab_recovery import boot_in_new_subnet, recover, running_nodes

CASES = {"one control plane node, two workers": SINGLE, "three control plane nodes, two workers, a VIP": WHOLE}


@dataclass(frozen=True)
class Run:
    """Seconds from the power cut. `command` is how long `recover` ran, with its final checks."""

    reboot: float
    recovery: float
    command: float


def seconds_until_services_answer(cluster: LabCluster, cut_power: Callable[[], object]) -> float:
    """Return when the last pod's connections to a Service, and to the Service `kubernetes`, stopped failing.

    In a cluster with applications, every path counts.
    """
    with Probes(cluster) as probes:
        began = time.monotonic()
        cut_power()
        if broken := probes.wait_until_working(300):
            raise RuntimeError(f"these paths do not work: {broken}")
        routes = [route for route in probes.routes() if cluster.spec.applications or route.kind in ("service", "api")]
        return max(recovery_time_of(probes, route, began) for route in routes) - began


def recovery_time_of(probes: Probes, route: Route, began: float) -> float:
    """Return the time of the first success after the last failure or silence."""
    working_since = previous = began
    has_failed = True
    for attempt in (attempt for attempt in probes.attempts[route] if attempt.at >= began):
        if not attempt.error and (has_failed or attempt.at - previous > SILENCE):
            working_since = attempt.at
        has_failed, previous = bool(attempt.error), attempt.at
    return working_since


def measure(spec: ClusterSpec) -> Run:
    """Reboot a cluster, then boot it in another subnet and recover it."""
    with tempfile.TemporaryDirectory() as directory, running_cluster(spec) as cluster, redirect_stdout(sys.stderr):
        nodes, commands = running_nodes(cluster), []

        def move_and_recover() -> None:
            boot_in_new_subnet(cluster)
            commands.append(recover(cluster, Path(directory), nodes).seconds)

        reboot = seconds_until_services_answer(cluster, lambda: cluster.reboot(*(node.name for node in nodes)))
        acceptance.wait_until_working(cluster)
        return Run(reboot, seconds_until_services_answer(cluster, move_and_recover), commands[0])


def measure_cutover() -> tuple[float, float]:
    """Return the outage of a reboot, and that of a cut-over of the same cluster."""
    with (
        tempfile.TemporaryDirectory() as directory,
        running_cluster(WHOLE_WITH_APPLICATIONS) as cluster,
        redirect_stdout(sys.stderr),
    ):
        reboot = seconds_until_services_answer(cluster, lambda: carry_nodes(cluster, OLD_LINK))
        acceptance.wait_until_working(cluster)
        move = plan_cutover(cluster, Path(directory))
        running = run_until_shutdown(move, "apply", *before_references(move))

        def cut_over() -> None:
            carry_nodes(cluster, NEW_LINK)
            wait_for_success(running)

        return reboot, seconds_until_services_answer(cluster, cut_over)


def cutover_table() -> Iterator[str]:
    """Yield the median times."""
    reboot, cutover = map(statistics.median, zip(*(measure_cutover() for _ in range(RUNS)), strict=True))
    yield "| plain reboot | cut-over | ratio |\n|---|---|---|"
    yield f"| {reboot:.0f} s | {cutover:.0f} s | {cutover / reboot:.2f} |"


def table() -> Iterator[str]:
    """Yield the median times for each cluster."""
    yield "| | plain reboot | boot and `recover` | ratio | `recover` until it exits |\n|---|---|---|---|---|"
    for title, spec in CASES.items():
        runs = [measure(spec) for _ in range(RUNS)]
        print(title, *runs, sep="\n", file=sys.stderr)
        reboot = statistics.median(run.reboot for run in runs)
        recovery = statistics.median(run.recovery for run in runs)
        command = statistics.median(run.command for run in runs)
        yield f"| {title} | {reboot:.0f} s | {recovery:.0f} s | {recovery / reboot:.2f} | {command:.0f} s |"
