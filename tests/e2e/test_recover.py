"""`etcd-renumber recover` on lab clusters that boot in another subnet, with the old gateway gone."""

from __future__ import annotations

import re
from pathlib import Path

from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.manual_steps import boot_with_addresses
from harness.lab_move import SINGLE, WHOLE, Move, assert_cluster_is_on
from harness.lab_recovery import assert_recovered, boot_in_new_subnet, change_folders, recover, running_nodes
from tests.support.lab_cluster import lab_cluster


def cut_power_under_load(cluster: LabCluster) -> ApiLoad:
    with ApiLoad(cluster) as load:
        load.wait_for(200)
        boot_in_new_subnet(cluster)
    return load


def test_edited_manifests_and_a_worker_without_ssh_are_recovered(tmp_path: Path) -> None:
    with lab_cluster(SINGLE) as cluster:
        master, worker = cluster.spec.nodes[0], cluster["worker2"]
        boot_in_new_subnet(cluster)
        cluster["master1"].run_or_fail(
            ["bash", "-c", f"sed -i s/{master.old}/{master.new}/g /etc/kubernetes/manifests/*"]
        )
        cluster["master1"].run_or_fail(["systemctl", "restart", "kubelet"])
        cluster.wait_healthy(120)
        worker.run_or_fail(["systemctl", "disable", "--now", "ssh"])

        result = recover(cluster, tmp_path, [master], expect=1)

        assert "[node-not-recovered]" in result.text
        *commands, reboot = re.findall(r"(?m)^    (\S.*)", result.out.rpartition("On worker2, run:")[2])
        assert reboot == "sudo reboot"
        worker.run(["bash", "-c", "\n".join(commands)])
        cluster.reboot("worker2")
        cluster.wait_ready(["worker2"])
        recover(cluster, tmp_path, [master])
        acceptance.accept(cluster)


def test_a_recovery_after_reconnect_is_rolled_back(tmp_path: Path) -> None:
    """reconnect.sh has reconnected the members, and one peer certificate was reissued for its new address."""
    with lab_cluster(WHOLE) as cluster:
        nodes = running_nodes(cluster)
        boot_with_addresses(cluster)
        recover(cluster, tmp_path, nodes, "--render-only")
        script = (change_folders(tmp_path)[0] / "reconnect.sh").read_text()
        for node in nodes:
            cluster[node.name].write_text("/root/reconnect.sh", script)
            cluster[node.name].run_or_fail(["bash", "/root/reconnect.sh", "on"], timeout=120)
        cluster.wait_healthy()
        reissue = "rm /etc/kubernetes/pki/etcd/peer.*; kubeadm init phase certs etcd-peer"
        cluster["master2"].run_or_fail(["bash", "-c", reissue])

        recover(cluster, tmp_path, nodes)
        assert_cluster_is_on(cluster, "new")
        for node in nodes:
            assert "reconnect is off" in cluster[node.name].run_or_fail(["bash", "/root/reconnect.sh"], timeout=60)
        cluster.kubectl_or_fail("create", "configmap", "written-after-the-recovery")

        folder = change_folders(tmp_path)[-1]
        Move(cluster, folder).run_sh("undo")
        # After a rollback, report exits with status 1.
        cluster.workstation.run(["etcd-renumber", "report", folder])
        assert "ran exactly the commands" in (folder / "evidence/REPORT.md").read_text()
        # The reissued certificate is back too, and lacks the old address.
        boot_with_addresses(cluster, "old")
        cluster["master2"].run_or_fail(["bash", "-c", reissue])
        acceptance.wait_until_working(cluster, 300)
        assert_cluster_is_on(cluster, "old")
        cluster.get("configmap", "written-after-the-recovery")


def test_a_recovery_is_killed_at_every_command_and_finishes(tmp_path: Path) -> None:
    with lab_cluster(WHOLE) as cluster:
        nodes = running_nodes(cluster)
        load = cut_power_under_load(cluster)
        recover(cluster, tmp_path, nodes, "--render-only")
        move = Move(cluster, change_folders(tmp_path)[0])
        move.run_sh("apply", "--to", move.steps_of("preflight")[-1].line)

        for step in open_change_folder(move.folder).order:
            if step.host in ("master1", "worker1") and step.phase in ("repair", "redirect", "register", "cluster"):
                print(step.host, step.phase, move.kill_at_every_command(step), "kills")
            elif step.phase in ("repair", "redirect"):
                move.run_sh("apply", "--from", step.line, "--to", step.line)
            # The NAT rules are lost.
            if step == move.steps_of("redirect")[-1]:
                cluster.reboot("master3")
        for step in move.steps_of("switch"):
            if step.host in ("master1", "worker1"):
                print(step.host, step.phase, move.kill_at_every_command(step), "kills")

        recover(cluster, tmp_path, nodes)
        assert len(change_folders(tmp_path)) == 1
        assert load.lost() == []
        assert_recovered(cluster)
