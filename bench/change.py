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
from harness.lab_change import LabChange, sums
from harness.versions import NOW, OLD

# Seconds between the writes of each writer. With 0.02, the load alone can fill two cores.
PAUSE = float(os.environ.get("PAUSE", "0.1"))
# Seconds to wait after the boot. By then, every kubelet has tried its pods and is backing off.
BOOT = 30


def killed_and_reconnected(real: LabChange, load: ApiLoad) -> dict[str, str]:
    """Boot each control plane node on its new address, then run `reconnect.sh on` host by host, the worker last."""
    hosts = [real[node.name] for node in real.cluster.spec.machines]
    for host in hosts:
        host.write_text("/root/reconnect.sh", (real.folder / "reconnect.sh").read_text())
    real.reboot_on_new_addresses(crash=True)
    time.sleep(BOOT)
    before = sums(real.cluster)
    began, known = time.monotonic(), len(load.acked)
    for host in hosts:
        host.run_or_fail(["bash", "/root/reconnect.sh", "on"])
    load.wait_for(100)
    changed = {(host, line.split(maxsplit=1)[1]) for host, line in before ^ sums(real.cluster)}
    return {"first write": f"{load.acked[known][1] - began:.1f} s", "files changed": str(len(changed))}


def measured(version: str, method: str) -> dict[str, str]:
    """Return one row, by column header. The times and failures of the steps count from the first `preflight`."""
    row = {"Kubernetes": version}
    spec = ClusterSpec(version, workers=(worker(1),) if method == "bridge" else ())
    with tempfile.TemporaryDirectory() as tmp, running_cluster(spec) as cluster:
        real = LabChange(cluster, Path(tmp), method=method)
        with ApiLoad(cluster, pause=PAUSE) as load:
            load.wait_for(200)
            if method == "bridge":
                row |= killed_and_reconnected(real, load)
            cluster.wait_healthy(60)
            began = time.monotonic()
            real.follow_the_order(start="master1 preflight")
        row["all lines"] = f"{sum(ran.seconds for *_, ran in real.told):.1f} s"
        for phase in ("move", "release"):
            row[f"each `{phase}`"] = _range([ran.seconds for said, _, ran in real.told if f"apply {phase}" in said])
        for title, kind in (("its etcd down", "etcd"), ("its API down", "ready")):
            row[title] = _range([sum(load.downtimes(kind, node.name, began)) for node in spec.nodes])
        return row | {
            "largest gap": f"{load.largest_gap(began):.2f} s",
            "time-outs": str(sum(at > began for at, _ in load.timeouts)),
            "acknowledged": f"{len(load.acked):,}",
            "lost": str(len(load.lost())),
        }


def table() -> Iterator[str]:
    """Yield a Markdown table for each method, with a row for each version."""
    for method in ("rolling", "bridge"):
        rows = [measured(version, method) for version in (NOW, OLD)]
        yield f"{method}\n\n| {' | '.join(rows[0])} |\n|{'---|' * len(rows[0])}"
        yield from (f"| {' | '.join(row.values())} |" for row in rows)
        yield ""


def _range(seconds: Sequence[float]) -> str:
    return f"{min(seconds):.1f} to {max(seconds):.1f} s"
