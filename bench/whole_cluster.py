"""Measures a move of the whole cluster: against kubeadm's own procedure, and with 2 and 20 workers."""

from __future__ import annotations

import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import nullcontext, redirect_stdout
from dataclasses import dataclass, replace
from pathlib import Path

from bench.change import PAUSE
from etcd_renumber.model.control_plane_run import Traffic
from etcd_renumber.rehearsal.kubeadm import acceptance, configs, manual_steps
from etcd_renumber.rehearsal.kubeadm.bring_up import running_cluster
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, worker
from harness.lab_change import on_workstation
from harness.lab_move import SINGLE, WHOLE, collect

RUNS = int(os.environ.get("RUNS", "3"))

# Prepares a change, and returns the function that makes it. Only that function is timed.
Procedure = Callable[[LabCluster, Path], Callable[[], object]]


@dataclass(frozen=True)
class Run:
    """The result of one change. Without the probes, there is no traffic."""

    seconds: float
    traffic: Traffic | None
    gap: float
    lost: int


def runbook(cluster: LabCluster, directory: Path) -> Callable[[], object]:
    """Run `run.sh apply`, which moves the nodes and the VIP."""
    # The output of `collect` would end up inside the table.
    with redirect_stdout(sys.stderr):
        folder = collect(cluster, directory).folder
    return lambda: on_workstation(cluster, folder, "bash", "run.sh", "apply", "--yes", timeout=3600)


def drain_reset_and_join(cluster: LabCluster, directory: Path) -> Callable[[], object]:
    """Replace each node as kubeadm's documentation describes. It cannot move the VIP, and runs without ssh."""

    def change() -> None:
        spec = cluster.spec
        cluster.upload_certificates()
        for node in (*spec.nodes, *spec.workers):
            machine = cluster[node.name]
            other = next(member.name for member in spec.nodes if member != node)
            kubectl = ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf"]
            cluster[other].run_or_fail(
                [*kubectl, "drain", node.name, "--ignore-daemonsets", "--delete-emptydir-data"], 300
            )
            machine.run_or_fail(["kubeadm", "reset", "--force"], timeout=300)
            _retry(cluster, other, "delete", "node", node.name, "--ignore-not-found")
            # The new Node gets another pod subnet.
            machine.run(["bash", "-c", "ip link del cni0; ip link del flannel.1; rm -rf /run/flannel/* /var/lib/cni"])
            manual_steps.change_address(cluster, node.name, "replace", str(node.old), str(node.new))
            moved = replace(node, old=node.new)
            joined = replace(spec, workers=(moved,)) if node in spec.workers else spec
            cluster.kubeadm("join", machine, configs.join(joined, moved))
            _retry(cluster, other, "wait", "--for=condition=Ready", f"node/{node.name}")
        acceptance.wait_until_working(cluster, seconds=300)

    return change


def _retry(cluster: LabCluster, host: str, *arguments: str) -> None:
    """Run kubectl until it succeeds. The load balancer may still use an API server that has stopped."""
    cluster[host].wait_for(
        lambda: cluster.kubectl(*arguments, host=host).exit == 0, 180, f"kubectl {arguments[0]} succeeds"
    )


def measure(spec: ClusterSpec, procedure: Procedure, with_probes: bool) -> Run:
    """Make one change on a cluster of its own."""
    with tempfile.TemporaryDirectory() as directory, running_cluster(spec) as cluster:
        change = procedure(cluster, Path(directory))
        with Probes(cluster) if with_probes else nullcontext() as probes, ApiLoad(cluster, pause=PAUSE) as load:
            began = time.monotonic()
            change()
            seconds = time.monotonic() - began
        return Run(seconds, probes.traffic() if probes else None, load.largest_gap(), len(load.lost()))


def row(title: str, runs: list[Run]) -> str:
    """Return the median time, and the worst result of any run for the other columns."""
    traffic = [run.traffic for run in runs if run.traffic]
    failed = restarted = "not measured"
    if traffic:
        worst = max(traffic, key=lambda measured: measured.failed)
        failed = f"{worst.failed:,} of {worst.attempts:,}"
        restarted = str(max(len(measured.restarted or ()) for measured in traffic))
    seconds = statistics.median(run.seconds for run in runs)
    gap, lost = max(run.gap for run in runs), max(run.lost for run in runs)
    return f"| {title} | {seconds:.0f} s | {failed} | {restarted} | {gap:.2f} s | {lost} |"


def _table(cases: dict[str, tuple[ClusterSpec, Procedure]], with_probes: bool) -> Iterator[str]:
    """Yield the table. The cases take turns, so that a period of high load affects all of them."""
    yield "| | time | failed connections | restarted pods | largest API gap | lost writes |\n|---|---|---|---|---|---|"
    runs: dict[str, list[Run]] = {title: [] for title in cases}
    for _ in range(RUNS):
        for title, (spec, procedure) in cases.items():
            runs[title].append(measure(spec, procedure, with_probes))
    yield from (row(title, results) for title, results in runs.items())


def kubeadm_table() -> Iterator[str]:
    """Yield the comparison for three control plane nodes and two workers."""
    cases: dict[str, tuple[ClusterSpec, Procedure]] = {
        "`run.sh apply`": (WHOLE, runbook),
        "drain, reset and join": (replace(WHOLE, new_vip=""), drain_reset_and_join),
    }
    return _table(cases, with_probes=True)


def workers_table() -> Iterator[str]:
    """Yield the times for one control plane node with 2 and with 20 workers. Probes would take both processors."""
    sizes = {count: tuple(worker(n + 1, moves=True) for n in range(count)) for count in (2, 20)}
    cases: dict[str, tuple[ClusterSpec, Procedure]] = {
        f"{count} workers": (replace(SINGLE, workers=nodes), runbook) for count, nodes in sizes.items()
    }
    return _table(cases, with_probes=False)
