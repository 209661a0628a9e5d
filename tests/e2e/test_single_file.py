"""The single file recovers a cluster from a node without Python, with a password and with expired certificates."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.cluster import ADMIN_CONF, LabCluster
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from harness.lab_move import SINGLE
from harness.lab_recovery import as_admin, assert_recovered, boot_in_new_subnet, running_nodes
from tests.support.dist import build_single_file
from tests.support.expired_certificates import expire_certificates, expired_files
from tests.support.lab_cluster import lab_cluster
from tests.support.typed_answers import run_in_terminal

PASSWORD = "Zq7 secret"
SEARCHED = ("/home", "/tmp", "/var/log", "/var/lib/etcd-renumber")


def test_a_cluster_that_was_off_for_a_year_is_recovered_from_a_node(tmp_path: Path) -> None:
    executable = build_single_file(tmp_path)
    with lab_cluster(SINGLE) as cluster:
        master = cluster["master1"]
        machines = [cluster[node.name] for node in running_nodes(cluster)]
        shutil.copy(executable, master.path("/usr/local/bin/etcd-renumber"))
        # The user has no ssh key on this node, and knows the other nodes by their old addresses.
        master.write_text("/home/admin/.ssh/known_hosts", (cluster.workstation.home / "known_hosts").read_text())
        for machine in machines:
            machine.run_or_fail(["sh", "-c", f"echo 'admin:{PASSWORD}' | chpasswd"])
            machine.write_text("/etc/sudoers.d/admin", "admin ALL=(ALL) ALL\n", 0o440)
        expire_everything(cluster)
        boot_in_new_subnet(cluster)

        # The questions are about the certificates, the control plane and the workers.
        recover_without_python(master, "", PASSWORD, "y", "y", "y")

        assert (
            as_admin(master, "for folder in recovery-*/out/*; do etcd-renumber report $folder || exit; done").exit == 0
        )
        for machine in machines:
            assert expired_files(machine) == set()
            assert machine.run(["grep", "-rlF", PASSWORD, *SEARCHED]).text == ""

        # A year later, the certificates are the only fault.
        expire_everything(cluster)
        for machine in machines:
            machine.down()
        cluster.boot(machine.name for machine in machines)
        # known_hosts has only the workers' first addresses, so they get the password only if they are named.
        workers = " ".join(f"--host={node.new}" for node in running_nodes(cluster) if node.name != master.name)
        recover_without_python(master, f"--yes --renew-certificates {workers}", PASSWORD)
        assert_recovered(cluster)


def expire_everything(cluster: LabCluster) -> None:
    """Let the certificates of all nodes expire, and that in the user's kubeconfig."""
    master = cluster["master1"]
    for node in running_nodes(cluster):
        expire_certificates(cluster[node.name], master)
        assert any("/kubelet-client-" in file for file in expired_files(cluster[node.name]))
    master.run_or_fail(["bash", "-c", f"install -D -m 0600 {ADMIN_CONF} ~admin/.kube/config; chown -R admin ~admin"])


def recover_without_python(machine: Machine, options: str, *answers: str) -> None:
    machine.run_or_fail(["chmod", "a-x", "/usr/bin/python3"])
    assert as_admin(machine, "python3 --version || sudo -n true").exit != 0
    login = ["runuser", "--login", "admin", "--session-command", f"etcd-renumber recover {options}"]
    status, output = run_in_terminal([*machine.enter(), *login], answers, os.environ, seconds=600)
    print(output)
    # The lab needs it for netplan.
    machine.run_or_fail(["chmod", "a+x", "/usr/bin/python3"])
    assert status == 0 and PASSWORD not in output
    assert as_admin(machine, "kubectl get nodes").exit == 0
