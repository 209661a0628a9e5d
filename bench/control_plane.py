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
from bench.manual_procedures import remove_and_join, snapshot_and_restore
from etcd_renumber.rehearsal.kubeadm.bring_up import running_cluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION, OLD_VERSION

RECOVERY_SECONDS = 300  # seconds until the API has to take writes again


@dataclass(frozen=True)
class Measurement:
    """One procedure's total seconds, longest gap between writes, failed requests, timeouts and lost writes."""

    seconds: float
    gap: float
    failed: int
    timeouts: int
    lost: int


def runbook(lab_change: LabChange) -> None:
    """Run the steps of RUNBOOK.md from the first `move`, with `verify move` before each old address is removed."""
    lab_change.run_plan(start=f"{lab_change.planned_members[0].name} move")


PROCEDURES: dict[str, Callable[[LabChange], None]] = {
    "snapshot and restore": snapshot_and_restore,
    "remove and join": remove_and_join,
    "runbook": runbook,
}


def all_are_ready(load: ApiLoad) -> bool:
    """Check every API server. While one accepts writes, another may not have read its roles and forbids everything."""
    return "no" not in {host: state for kind, _, host, state in list(load.changes) if kind == "ready"}.values()


def measure(version: str, procedure: str) -> Measurement:
    """Measure one procedure on a new cluster."""
    with tempfile.TemporaryDirectory() as tmp, running_cluster(ClusterSpec(version=version)) as cluster:
        lab_change = LabChange(cluster, Path(tmp))
        for member in lab_change.planned_members:
            lab_change.apply(member.name, "prepare")
        for member in lab_change.planned_members:
            lab_change.add_new(member.name)
        with ApiLoad(cluster, pause=PAUSE) as load:
            load.wait_for(100)
            time.sleep(3)
            began = time.monotonic()
            PROCEDURES[procedure](lab_change)
            load.wait_for(50, RECOVERY_SECONDS)
            end = time.monotonic()
            cluster["master1"].wait_for(lambda: all_are_ready(load), RECOVERY_SECONDS, "every API is ready")
            time.sleep(3)
        lost = len(load.lost())
        return Measurement(end - began, load.largest_gap(began), len(load.failed), len(load.timeouts), lost)


def table() -> Iterator[str]:
    """Yield a Markdown table, with a row for each version and procedure as soon as it is measured."""
    yield from (
        "| Kubernetes | procedure | largest API gap | time | failed requests | timed out | lost writes |",
        "|---|---|---|---|---|---|---|",
    )
    for version in (CURRENT_VERSION, OLD_VERSION):
        for procedure in PROCEDURES:
            result = measure(version, procedure)
            yield (
                f"| {version} | {procedure} | {result.gap:.2f} s | {result.seconds:.0f} s | "
                f"{result.failed} | {result.timeouts} | {result.lost} |"
            )
