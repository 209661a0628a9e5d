"""What pods and Services notice when the control plane of the complete cluster moves."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from bench.change import PAUSE
from etcd_renumber_rehearsal.kubeadm import manual_steps
from etcd_renumber_rehearsal.kubeadm.bring_up import running
from etcd_renumber_rehearsal.kubeadm.cluster import Cluster
from etcd_renumber_rehearsal.kubeadm.load import Load
from etcd_renumber_rehearsal.kubeadm.probes import Probes
from etcd_renumber_rehearsal.open_change import opened
from tests.real import COMPLETE, collect_and_render, on_workstation

# How long the probes go on after the last line if a path is still down.
AFTERWARDS = 30


def apply(cluster: Cluster, folder: Path, *options: object) -> None:
    """Run the plan, or a part of it, over ssh."""
    on_workstation(cluster, folder, "bash", "run.sh", "apply", "--yes", "--wait", "120", *options)


def apply_with_flannel_restarts(cluster: Cluster, folder: Path) -> None:
    """Stop after each `release` and restart flannel on that node, as RUNBOOK.md says."""
    first = 1
    for line in opened(folder).order:
        if line.phase == "release":
            apply(cluster, folder, "--from", first, "--to", line.line)
            manual_steps.restart_flannel(cluster, line.host)
            first = line.line + 1
    apply(cluster, folder, "--from", first)


WAYS = {"`run.sh apply` alone": apply, "with flannel restarted after each `release`": apply_with_flannel_restarts}


def measure(way: str) -> dict[str, str]:
    """Return one row of the table, by column title."""
    with tempfile.TemporaryDirectory() as directory, running(COMPLETE) as cluster:
        folder = collect_and_render(cluster, Path(directory))
        with Probes(cluster) as probes, Load(cluster, pause=PAUSE) as load:
            began = time.monotonic()
            WAYS[way](cluster, folder)
            seconds = time.monotonic() - began
            broken = probes.wait_until_working(AFTERWARDS)
        traffic = probes.traffic()
        pods = traffic.by_kind()["pod"]
        return {
            "way": way,
            "time": f"{seconds:.0f} s",
            "failed connections": f"{traffic.failed:,} of {traffic.attempts:,}",
            "longest pod-to-pod outage": f"{pods.longest_outage:.0f} s",
            "pod-to-pod paths down at the end": f"{sum(route.kind == 'pod' for route in broken)} of {len(pods.paths)}",
            "restarted pods": "not checked" if traffic.restarted is None else str(len(traffic.restarted)),
            "largest API gap": f"{load.largest_gap():.2f} s",
            "lost writes": f"{len(load.lost())} of {len(load.acked):,}",
        }


def table() -> Iterator[str]:
    """Yield a Markdown table with one row for each way."""
    rows = [measure(way) for way in WAYS]
    yield f"| {' | '.join(rows[0])} |\n|{'---|' * len(rows[0])}"
    yield from (f"| {' | '.join(row.values())} |" for row in rows)
