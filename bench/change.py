"""Measures a complete change of a real control plane under load: `rolling`, and `bridge` after a crash."""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.bring_up import running_cluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, worker
from harness.lab_change import LabChange, file_checksums
from harness.versions import CURRENT_VERSION, OLD_VERSION

# Seconds between the writes of each writer. With 0.02, the load alone can fill two cores.
PAUSE = float(os.environ.get("PAUSE", "0.1"))
# Seconds to wait after the boot. By then, every kubelet has tried its pods and is backing off.
BOOT = 30


def crash_and_reconnect(lab_change: LabChange, load: ApiLoad) -> dict[str, str]:
    """Boot each control plane node on its new address, then run `reconnect.sh on` host by host, the worker last."""
    hosts = [lab_change[node.name] for node in lab_change.cluster.spec.machines]
    for host in hosts:
        host.write_text("/root/reconnect.sh", (lab_change.folder / "reconnect.sh").read_text())
    lab_change.reboot_on_new_addresses(crash=True)
    time.sleep(BOOT)
    before = file_checksums(lab_change.cluster)
    began, acked_before = time.monotonic(), len(load.acked)
    for host in hosts:
        host.run_or_fail(["bash", "/root/reconnect.sh", "on"])
    load.wait_for(100)
    changed = {(host, line.split(maxsplit=1)[1]) for host, line in before ^ file_checksums(lab_change.cluster)}
    return {"first write": f"{load.acked[acked_before][1] - began:.1f} s", "files changed": str(len(changed))}


def measure(version: str, method: str) -> dict[str, str]:
    """Return one row, by column header. The times and failures of the steps count from the first `preflight`."""
    row = {"Kubernetes": version}
    spec = ClusterSpec(version, workers=(worker(1),) if method == "bridge" else ())
    with tempfile.TemporaryDirectory() as tmp, running_cluster(spec) as cluster:
        lab_change = LabChange(cluster, Path(tmp), method=method)
        with ApiLoad(cluster, pause=PAUSE) as load:
            load.wait_for(200)
            if method == "bridge":
                row |= crash_and_reconnect(lab_change, load)
            cluster.wait_healthy(60)
            began = time.monotonic()
            lab_change.run_plan(start="master1 preflight")
        row["all lines"] = f"{sum(result.seconds for *_, result in lab_change.history):.1f} s"
        for phase in ("move", "release"):
            row[f"each `{phase}`"] = _range(
                [result.seconds for step, _, result in lab_change.history if f"apply {phase}" in step]
            )
        for title, kind in (("its etcd down", "etcd"), ("its API down", "ready")):
            row[title] = _range([sum(load.downtimes(kind, node.name, began)) for node in spec.nodes])
        return row | {
            "largest gap": f"{load.largest_gap(began):.2f} s",
            "time-outs": str(sum(timed_out_at > began for timed_out_at, _ in load.timeouts)),
            "acknowledged": f"{len(load.acked):,}",
            "lost": str(len(load.lost())),
        }


def table() -> Iterator[str]:
    """Yield a Markdown table for each method, with a row for each version."""
    for method in ("rolling", "bridge"):
        rows = [measure(version, method) for version in (CURRENT_VERSION, OLD_VERSION)]
        yield f"{method}\n\n| {' | '.join(rows[0])} |\n|{'---|' * len(rows[0])}"
        yield from (f"| {' | '.join(row.values())} |" for row in rows)
        yield ""


def _range(seconds: Sequence[float]) -> str:
    return f"{min(seconds):.1f} to {max(seconds):.1f} s"
