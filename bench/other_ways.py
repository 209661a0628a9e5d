"""The usual manual procedures that change the addresses of a kubeadm control plane, for comparison."""

from __future__ import annotations

import shutil
from dataclasses import replace
from pathlib import Path

from etcd_renumber.model.host_layout import MANIFESTS
from etcd_renumber.rehearsal.kubeadm import configs
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_change import LabChange

DATA = "/var/lib/etcd"


def snapshot_and_restore(real: LabChange) -> None:
    """Take one snapshot, stop everything, restore with the new initial cluster, and install the new manifests."""
    cluster, names = real.cluster, [member.name for member in real.planned_members]
    first = cluster[names[0]]
    kept = Path(first.path("/root/snapshot.db"))
    saved = first.etcdctl("snapshot", "save", str(kept), timeout=60)
    assert saved.exit == 0, saved.text
    for name in names:
        for file in ("etcd.yaml", "kube-apiserver.yaml"):
            cluster[name].run_or_fail(["mv", f"{MANIFESTS}/{file}", "/root/"])
    for name in names:
        cluster[name].wait_for(lambda n=name: not _running(cluster, n), 120, "etcd and kube-apiserver are gone")  # type: ignore[misc]
    whole = ",".join(f"{m.name}=https://{m.new}:2380" for m in real.planned_members)
    tool = cluster.programs.etcd / "etcdutl"
    for member in real.planned_members:
        host = cluster[member.name]
        if member.name != names[0]:
            shutil.copyfile(kept, host.path("/root/snapshot.db"))
        words = ["snapshot", "restore", "/root/snapshot.db", f"--name={member.name}", f"--initial-cluster={whole}"]
        words += [f"--initial-advertise-peer-urls=https://{member.new}:2380", "--data-dir=/root/restored"]
        shutil.copy(tool, host.path("/root/etcdutl"))
        host.run_or_fail(["/root/etcdutl", *words])
        host.run_or_fail(["mv", f"{DATA}/member", "/root/member.old"])
        host.run_or_fail(["mv", "/root/restored/member", f"{DATA}/member"])
    for name in names:
        for file in ("etcd.yaml", "kube-apiserver.yaml"):
            text = (real.folder / "hosts" / name / "manifests" / file).read_text()
            cluster[name].write_text(f"{MANIFESTS}/{file}", text, 0o600)


def _running(cluster: LabCluster, name: str) -> bool:
    return bool(cluster[name].processes("etcd") or cluster[name].processes("kube-apiserver"))


def remove_and_join(real: LabChange) -> None:
    """Reset each host, delete its Node, change its address and join it again, as most guides describe."""
    cluster = real.cluster
    cluster.upload_certificates()
    for node in cluster.spec.nodes:
        host = cluster[node.name]
        other = next(n.name for n in cluster.spec.nodes if n.name != node.name)
        host.run_or_fail(["kubeadm", "reset", "--force"], timeout=200)
        gone = cluster.kubectl("delete", "node", node.name, host=other)
        assert gone.exit == 0, gone.text
        real.remove_old(node.name)
        moved = replace(node, old=node.new)
        host.write_text(configs.CONFIG, configs.join(cluster.spec, moved), 0o600)
        host.run_or_fail(["kubeadm", "join", "--config", configs.CONFIG, "--ignore-preflight-errors=all"], timeout=300)
