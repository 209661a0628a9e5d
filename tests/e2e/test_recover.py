"""`etcd-renumber recover` on lab clusters that boot in another subnet, with the old gateway gone."""

from __future__ import annotations

import re
import time
from pathlib import Path

from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.rehearsal.kubeadm import acceptance, configs
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.manual_steps import boot_with_addresses
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters
from harness.lab_change import file_checksums
from harness.lab_move import SINGLE, WHOLE, Move, assert_cluster_is_on
from harness.lab_recovery import (
    as_admin,
    assert_recovered,
    assert_reports_pass,
    boot_in_new_subnet,
    change_folders,
    install_tool,
    plan_next_addresses,
    recover,
    running_nodes,
    start_recover,
)
from harness.versions import CURRENT_VERSION
from tests.support.lab_cluster import lab_cluster

SINGLE_NODE = ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1), endpoint="none")


def cut_power_under_load(cluster: LabCluster) -> ApiLoad:
    with ApiLoad(cluster) as load:
        load.wait_for(200)
        boot_in_new_subnet(cluster)
    return load


def test_one_node_is_recovered_on_itself_without_sshd() -> None:
    with lab_cluster(SINGLE_NODE) as cluster:
        machine = cluster["master1"]
        install_tool(machine)
        load = cut_power_under_load(cluster)
        machine.run_or_fail(["systemctl", "stop", "ssh"])

        assert as_admin(machine, "etcd-renumber recover --yes").exit == 0

        assert as_admin(machine, "kubectl get nodes && ls .kube/config.before-recovery-*").exit == 0
        assert as_admin(machine, "etcd-renumber report recovery-*/out/*").exit == 0
        assert load.lost() == []
        assert_recovered(cluster)


def test_workers_are_recovered_and_then_one_gets_the_control_plane_nodes_address(tmp_path: Path) -> None:
    with lab_cluster(SINGLE) as cluster:
        load = cut_power_under_load(cluster)
        recover(cluster, tmp_path, running_nodes(cluster))
        assert load.lost() == []
        assert_recovered(cluster)

        # The second change is a chain: worker1 has master1's address, and worker2 has worker1's.
        plan_next_addresses(cluster, master1="192.168.110.30", worker1="192.168.110.10", worker2="192.168.110.51")
        boot_with_addresses(cluster)
        recover(cluster, tmp_path, running_nodes(cluster))
        for node in running_nodes(cluster):
            for other in running_nodes(cluster):
                assert cluster[node.name].run_or_fail(["getent", "ahostsv4", other.name]).split()[0] == str(other.new)
        assert_reports_pass(cluster, tmp_path)
        assert_recovered(cluster)

        # The cluster is healthy now, although the certificates have every former address.
        before = file_checksums(cluster)
        recover(cluster, tmp_path, cluster.spec.nodes)
        assert (len(change_folders(tmp_path)), file_checksums(cluster)) == (2, before)


def test_three_members_two_workers_and_a_vip_are_found_from_one_host(tmp_path: Path) -> None:
    with lab_cluster(WHOLE) as cluster:
        load = cut_power_under_load(cluster)
        recover(cluster, tmp_path, cluster.spec.nodes[:1])
        assert load.lost() == []
        assert_reports_pass(cluster, tmp_path)
        assert_recovered(cluster)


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


def test_a_cluster_is_recovered_after_kubeadm_init_over_its_data(tmp_path: Path) -> None:
    with lab_cluster(SINGLE) as cluster:
        master, machine = cluster.spec.nodes[0], cluster["master1"]
        boot_in_new_subnet(cluster)
        recipe = (
            "systemctl stop kubelet; pkill -KILL -f ^kube-; "
            "cd /etc/kubernetes; rm *.conf manifests/* pki/apiserver.* pki/etcd/peer.*"
        )
        machine.run_or_fail(["bash", "-c", recipe])
        config = machine.read_text(configs.CONFIG).replace(str(master.old), str(master.new))
        cluster.kubeadm("init", machine, config, "--skip-phases=addon/coredns")

        recover(cluster, tmp_path, [master])

        assert str(master.old) not in machine.etcdctl("member", "list").out
        assert_reports_pass(cluster, tmp_path)
        assert_recovered(cluster)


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


def test_the_command_is_killed_again_and_again_and_finishes(tmp_path: Path) -> None:
    """Each run is killed three seconds later. After every third one, the control plane node also loses power."""
    with lab_cluster(SINGLE) as cluster:
        load = cut_power_under_load(cluster)
        for attempt in range(1, 9):
            running = start_recover(cluster, tmp_path, cluster.spec.nodes)
            deadline = time.monotonic() + 3 * attempt
            while running.is_running and time.monotonic() < deadline:
                time.sleep(0.1)
            running.kill_all()
            print(f"run {attempt}:", running.wait().text[-300:])
            if attempt % 3 == 0:
                cluster.reboot("master1")

        recover(cluster, tmp_path, cluster.spec.nodes)
        assert load.lost() == []
        assert_recovered(cluster)
