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


def snapshot_and_restore(lab_change: LabChange) -> None:
    """Take one snapshot, stop everything, restore with the new initial cluster, and install the new manifests."""
    cluster, names = lab_change.cluster, [member.name for member in lab_change.planned_members]
    first = cluster[names[0]]
    snapshot = Path(first.path("/root/snapshot.db"))
    saved = first.etcdctl("snapshot", "save", str(snapshot), timeout=60)
    assert saved.exit == 0, saved.text
    for name in names:
        for file in ("etcd.yaml", "kube-apiserver.yaml"):
            cluster[name].run_or_fail(["mv", f"{MANIFESTS}/{file}", "/root/"])
    for name in names:
        cluster[name].wait_for(lambda n=name: not _is_running(cluster, n), 120, "etcd and kube-apiserver are gone")  # type: ignore[misc]
    initial_cluster = ",".join(f"{m.name}=https://{m.new}:2380" for m in lab_change.planned_members)
    etcdutl = cluster.programs.etcd / "etcdutl"
    for member in lab_change.planned_members:
        host = cluster[member.name]
        if member.name != names[0]:
            shutil.copyfile(snapshot, host.path("/root/snapshot.db"))
        arguments = [
            "snapshot",
            "restore",
            "/root/snapshot.db",
            f"--name={member.name}",
            f"--initial-cluster={initial_cluster}",
        ]
        arguments += [f"--initial-advertise-peer-urls=https://{member.new}:2380", "--data-dir=/root/restored"]
        shutil.copy(etcdutl, host.path("/root/etcdutl"))
        host.run_or_fail(["/root/etcdutl", *arguments])
        host.run_or_fail(["mv", f"{DATA}/member", "/root/member.old"])
        host.run_or_fail(["mv", "/root/restored/member", f"{DATA}/member"])
    for name in names:
        for file in ("etcd.yaml", "kube-apiserver.yaml"):
            text = (lab_change.folder / "hosts" / name / "manifests" / file).read_text()
            cluster[name].write_text(f"{MANIFESTS}/{file}", text, 0o600)


def _is_running(cluster: LabCluster, name: str) -> bool:
    return bool(cluster[name].processes("etcd") or cluster[name].processes("kube-apiserver"))


def remove_and_join(lab_change: LabChange) -> None:
    """Reset each host, delete its Node, change its address and join it again, as most guides describe."""
    cluster = lab_change.cluster
    cluster.upload_certificates()
    for node in cluster.spec.nodes:
        host = cluster[node.name]
        other = next(n.name for n in cluster.spec.nodes if n.name != node.name)
        host.run_or_fail(["kubeadm", "reset", "--force"], timeout=200)
        deleted = cluster.kubectl("delete", "node", node.name, host=other)
        assert deleted.exit == 0, deleted.text
        lab_change.remove_old(node.name)
        moved = replace(node, old=node.new)
        host.write_text(configs.CONFIG, configs.join(cluster.spec, moved), 0o600)
        host.run_or_fail(["kubeadm", "join", "--config", configs.CONFIG, "--ignore-preflight-errors=all"], timeout=300)
