"""After a crash, a minority has lost its data. The others move without it, and it rejoins as RUNBOOK.md describes."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support.lab_cluster import spec_id

MANIFESTS = "/etc/kubernetes/manifests/{etcd,kube-apiserver}.yaml"


def blocks(page: str) -> list[list[str]]:
    """Return the commands under *Replace a lost host*: those for a healthy host, then those for the lost one."""
    section = page.partition("### Replace a lost host")[2].partition("\n### ")[0]
    return [found.split("\n    ") for found in re.findall(r"(?m)^    (.*(?:\n    .*)*)", section)]


@pytest.mark.parametrize(
    "cluster",
    [ClusterSpec(CURRENT_VERSION), ClusterSpec(OLD_VERSION, nodes=moving_masters(1, 5))],
    indirect=True,
    ids=spec_id,
)
def test_a_lost_host_rejoins_with_the_commands_of_the_page(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, method="bridge")
    names = [m.name for m in real.planned_members]
    left, gone = names[: len(names) // 2 + 1], names[len(names) // 2 + 1 :]
    without = [word for name in gone for word in ("--without", name)]
    with ApiLoad(cluster, writers=1) as load:
        load.wait_for(200)
        real.reboot_on_new_addresses(crash=True)
        for name in gone:
            cluster[name].run_or_fail(["bash", "-c", f"mv {MANIFESTS} /root/; rm -rf /var/lib/etcd/member"])
        for line in (line for line in real.change.order if line.host in left):
            accepts = ["--accept-outage"] * (line.phase == "move")
            if line.phase == "preflight":
                cluster.wait_ready(left)
            real.run_checked(line.host, *real.prepare_apply(line.phase, line.host), *without, *accepts)
        load.wait_for(100)
    assert load.lost() == []
    well, lost = blocks((real.folder / "RUNBOOK.md").read_text())
    define_etcdctl, list_members, remove_member = well[:3]
    ctl = cluster["master1"].run_or_fail(["bash", "-c", f"{define_etcdctl}\n{list_members}"])
    for name in gone:  # all of them first
        member = next(row.split(",")[0] for row in ctl.splitlines() if f" {name}," in row)
        cluster["master1"].run_or_fail(["bash", "-c", f"{define_etcdctl}\n{remove_member.replace('ID', member)}"])
    for name in gone:
        joins(real, name, well, lost)
    cluster.wait_ready(names)
    cluster.wait_healthy(120)
    assert len(real.members("master1")) == len(names)
    accept(cluster)


def joins(real: LabChange, host: str, well: list[str], lost: list[str]) -> None:
    new = {m.name: str(m.new) for m in real.planned_members}
    typed = "\n".join(["set -e; export KUBECONFIG=/etc/kubernetes/admin.conf", *well[3:]]).replace("NAME", host)
    typed = typed.replace(
        "kubectl delete", "until kubectl get nodes; do sleep 1; done\nkubectl delete"
    )  # its API comes and goes
    said = real["master1"].run_or_fail(["bash", "-c", typed], timeout=120)
    join = next(line for line in said.splitlines() if line.startswith("kubeadm join"))
    assert "--control-plane" in join
    for command in lost:
        if command == "reboot":
            real[host].run_or_fail(["sync"])
            real.cluster.reboot(host)
            continue
        typed = command.replace("kubeadm reset", "kubeadm reset -f").replace("ITS-NEW-ADDRESS", new[host])
        typed = typed.replace("kubeadm join ... --control-plane ...", f"{join} --ignore-preflight-errors=all")
        ran = real[host].run(["bash", "-c", typed], timeout=300)
        assert ran.exit == 0 or typed.startswith("mv /etc/kubernetes"), f"{typed}\n{ran.text}"
    # kubeadm taints a control plane node. The lab's nodes have no taint, so that its workload runs on all of them.
    real.cluster.kubectl_or_fail("patch", "node", host, '--patch={"spec":{"taints":null}}')
