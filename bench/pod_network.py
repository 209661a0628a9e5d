"""Measures the disruption of pods and Services while the control plane of the complete cluster moves."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from bench.change import PAUSE
from etcd_renumber.rehearsal.kubeadm.bring_up import running_cluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from harness.lab_change import COMPLETE, collect_and_render, on_workstation, performing_manual_steps

# How long the probes go on after the last step if a path is still down.
EXTRA_PROBE_SECONDS = 30


def measure() -> dict[str, str]:
    """Return one row of the table, by column title."""
    with tempfile.TemporaryDirectory() as directory, running_cluster(COMPLETE) as cluster:
        folder = collect_and_render(cluster, Path(directory))
        with Probes(cluster) as probes, ApiLoad(cluster, pause=PAUSE) as load:
            began = time.monotonic()
            with performing_manual_steps(cluster, folder):
                on_workstation(cluster, folder, "bash", "run.sh", "apply", "--yes", "--wait", "120")
            seconds = time.monotonic() - began
            broken = probes.wait_until_working(EXTRA_PROBE_SECONDS)
        traffic = probes.traffic()
        pods = traffic.by_kind()["pod"]
        return {
            "time": f"{seconds:.0f} s",
            "failed connections": f"{traffic.failed:,} of {traffic.attempts:,}",
            "longest pod-to-pod outage": f"{pods.longest_outage:.0f} s",
            "pod-to-pod paths down at the end": f"{sum(route.kind == 'pod' for route in broken)} of {len(pods.paths)}",
            "restarted pods": "not checked" if traffic.restarted is None else str(len(traffic.restarted)),
            "largest API gap": f"{load.largest_gap():.2f} s",
            "lost writes": f"{len(load.lost())} of {len(load.acked):,}",
        }


def table() -> Iterator[str]:
    """Yield a Markdown table with one row."""
    row = measure()
    yield f"| {' | '.join(row)} |\n|{'---|' * len(row)}"
    yield f"| {' | '.join(row.values())} |"
