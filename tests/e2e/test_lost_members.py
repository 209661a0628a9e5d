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


def replacement_commands(page: str) -> list[list[str]]:
    """Return the commands under *Replace a lost host*: those for a healthy host, then those for the lost one."""
    section = page.partition("### Replace a lost host")[2].partition("\n### ")[0]
    return [block.split("\n    ") for block in re.findall(r"(?m)^    (.*(?:\n    .*)*)", section)]


@pytest.mark.parametrize(
    "cluster",
    [ClusterSpec(CURRENT_VERSION), ClusterSpec(OLD_VERSION, nodes=moving_masters(1, 5))],
    indirect=True,
    ids=spec_id,
)
def test_a_lost_host_rejoins_with_the_commands_of_the_page(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, method="bridge")
    names = [m.name for m in lab_change.planned_members]
    survivors, lost_hosts = names[: len(names) // 2 + 1], names[len(names) // 2 + 1 :]
    without_options = [argument for name in lost_hosts for argument in ("--without", name)]
    with ApiLoad(cluster, writers=1) as load:
        load.wait_for(200)
        lab_change.reboot_on_new_addresses(crash=True)
        for name in lost_hosts:
            cluster[name].run_or_fail(["bash", "-c", f"mv {MANIFESTS} /root/; rm -rf /var/lib/etcd/member"])
        for step in (step for step in lab_change.change.order if step.host in survivors):
            outage_option = ["--accept-outage"] * (step.phase == "move")
            if step.phase == "preflight":
                cluster.wait_ready(survivors)
            lab_change.run_checked(
                step.host, *lab_change.prepare_apply(step.phase, step.host), *without_options, *outage_option
            )
        load.wait_for(100)
    assert load.lost() == []
    healthy_host_commands, lost_host_commands = replacement_commands((lab_change.folder / "RUNBOOK.md").read_text())
    define_etcdctl, list_members, remove_member = healthy_host_commands[:3]
    member_list = cluster["master1"].run_or_fail(["bash", "-c", f"{define_etcdctl}\n{list_members}"])
    # etcd accepts no new member while it waits for another one, so all lost members are removed first.
    for name in lost_hosts:
        member_id = next(row.split(",")[0] for row in member_list.splitlines() if f" {name}," in row)
        cluster["master1"].run_or_fail(["bash", "-c", f"{define_etcdctl}\n{remove_member.replace('ID', member_id)}"])
    for name in lost_hosts:
        rejoin(lab_change, name, healthy_host_commands, lost_host_commands)
    cluster.wait_ready(names)
    cluster.wait_healthy(120)
    assert len(lab_change.members("master1")) == len(names)
    accept(cluster)


def rejoin(lab_change: LabChange, host: str, healthy_host_commands: list[str], lost_host_commands: list[str]) -> None:
    """Join a lost host again with the commands of RUNBOOK.md."""
    new_addresses = {m.name: str(m.new) for m in lab_change.planned_members}
    script = "\n".join(["set -e; export KUBECONFIG=/etc/kubernetes/admin.conf", *healthy_host_commands[3:]])
    script = script.replace("NAME", host)
    # The API is available only intermittently at this point.
    script = script.replace("kubectl delete", "until kubectl get nodes; do sleep 1; done\nkubectl delete")
    output = lab_change["master1"].run_or_fail(["bash", "-c", script], timeout=120)
    join = next(line for line in output.splitlines() if line.startswith("kubeadm join"))
    assert "--control-plane" in join
    for command in lost_host_commands:
        if command == "reboot":
            lab_change[host].run_or_fail(["sync"])
            lab_change.cluster.reboot(host)
            continue
        script = command.replace("kubeadm reset", "kubeadm reset -f").replace("ITS-NEW-ADDRESS", new_addresses[host])
        script = script.replace("kubeadm join ... --control-plane ...", f"{join} --ignore-preflight-errors=all")
        result = lab_change[host].run(["bash", "-c", script], timeout=300)
        assert result.exit == 0 or script.startswith("mv /etc/kubernetes"), f"{script}\n{result.text}"
    # kubeadm taints a control plane node. The lab's nodes have no taint, so that its workload runs on all of them.
    lab_change.cluster.kubectl_or_fail("patch", "node", host, '--patch={"spec":{"taints":null}}')
