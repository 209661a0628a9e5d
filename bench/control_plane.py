"""Compares three procedures that give a real control plane new addresses while four clients write to its API.

*runbook* follows RUNBOOK.md from the first `move` to its last step.

*snapshot and restore* takes a snapshot and stops every etcd and kube-apiserver. It replaces the data and the manifests
on all hosts, and starts everything again.

*remove and join* resets each host with kubeadm, deletes its Node, changes its address and joins it again.

The first two procedures need certificates with both addresses. These are issued before the clock starts.
"""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from bench.change import PAUSE
from bench.other_ways import remove_and_join, snapshot_and_restore
from etcd_renumber.rehearsal.kubeadm.bring_up import running_cluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from harness.versions import NOW, OLD

PATIENCE = 300  # seconds until the API has to take writes again


@dataclass(frozen=True)
class Figures:
    """One procedure's total seconds, longest gap between writes, failed requests, timeouts and lost writes."""

    whole: float
    gap: float
    failed: int
    timeouts: int
    lost: int


def runbook(real: LabChange) -> None:
    """Run the steps of RUNBOOK.md from the first `move`, with `verify move` before each old address is removed."""
    real.follow_the_order(start=f"{real.planned_members[0].name} move")


WAYS: dict[str, Callable[[LabChange], None]] = {
    "snapshot and restore": snapshot_and_restore,
    "remove and join": remove_and_join,
    "runbook": runbook,
}


def all_are_ready(load: ApiLoad) -> bool:
    """Check every API server. While one accepts writes, another may not have read its roles and forbids everything."""
    return "no" not in {who: what for kind, _, who, what in list(load.changes) if kind == "ready"}.values()


def measured(version: str, way: str) -> Figures:
    """Measure one procedure on a new cluster."""
    with tempfile.TemporaryDirectory() as tmp, running_cluster(ClusterSpec(version=version)) as cluster:
        real = LabChange(cluster, Path(tmp))
        for member in real.planned_members:
            real.apply(member.name, "prepare")
        for member in real.planned_members:
            real.add_new(member.name)
        with ApiLoad(cluster, pause=PAUSE) as load:
            load.wait_for(100)
            time.sleep(3)
            began = time.monotonic()
            WAYS[way](real)
            load.wait_for(50, PATIENCE)
            end = time.monotonic()
            cluster["master1"].wait_for(lambda: all_are_ready(load), PATIENCE, "every API is ready")
            time.sleep(3)
        lost = len(load.lost())
        return Figures(end - began, load.largest_gap(began), len(load.failed), len(load.timeouts), lost)


def table() -> Iterator[str]:
    """Yield a Markdown table, with a row for each version and procedure as soon as it is measured."""
    yield from (
        "| Kubernetes | way | without API writes | in all | failed requests | of them time-outs | lost |",
        "|---|---|---|---|---|---|---|",
    )
    for version in (NOW, OLD):
        for way in WAYS:
            f = measured(version, way)
            yield f"| {version} | {way} | {f.gap:.2f} s | {f.whole:.0f} s | {f.failed} | {f.timeouts} | {f.lost} |"
