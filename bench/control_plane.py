"""A real control plane gets new addresses under four writers of its API: three ways beside each other.

*runbook*: RUNBOOK.md from the first `move` to its last line. *snapshot and restore*: a snapshot, every etcd and
kube-apiserver stopped, data and manifests exchanged on all hosts, everything started. *remove and join*: each host is reset
by kubeadm, its Node deleted, its address changed, and joined again. Certificates that hold both addresses are made before,
in the first two ways; from there the clock runs.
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
from harness.lab_change import Real
from harness.versions import NOW, OLD

PATIENCE = 300  # seconds until the API has to take writes again


@dataclass(frozen=True)
class Figures:
    """Of one way: seconds in all, the longest time without an acknowledged write, failed requests, time-outs, lost writes."""

    whole: float
    gap: float
    failed: int
    timeouts: int
    lost: int


def runbook(real: Real) -> None:
    """The lines of RUNBOOK.md from the first `move` on; `verify move` before each old address goes."""
    real.follow_the_order(start=f"{real.planned_members[0].name} move")


WAYS: dict[str, Callable[[Real], None]] = {
    "snapshot and restore": snapshot_and_restore,
    "remove and join": remove_and_join,
    "runbook": runbook,
}


def all_are_ready(load: ApiLoad) -> bool:
    """While one API takes writes, another may not have read its roles yet, and forbids everything."""
    return "no" not in {who: what for kind, _, who, what in list(load.changes) if kind == "ready"}.values()


def measured(version: str, way: str) -> Figures:
    """One cluster of its own, one way."""
    with tempfile.TemporaryDirectory() as tmp, running_cluster(ClusterSpec(version=version)) as cluster:
        real = Real(cluster, Path(tmp))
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
    """Markdown, a row a version and way as it is measured."""
    yield from (
        "| Kubernetes | way | without API writes | in all | failed requests | of them time-outs | lost |",
        "|---|---|---|---|---|---|---|",
    )
    for version in (NOW, OLD):
        for way in WAYS:
            f = measured(version, way)
            yield f"| {version} | {way} | {f.gap:.2f} s | {f.whole:.0f} s | {f.failed} | {f.timeouts} | {f.lost} |"
