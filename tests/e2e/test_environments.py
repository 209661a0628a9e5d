"""One lab cluster with intermediate CAs, Kubespray's etcd certificates, a noexec mount and wildcard peer listeners."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.inputs.collect import collect_script_text
from etcd_renumber.rehearsal.driver import FOLDER_ON_HOST
from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_change import LabChange
from tests.support import cluster_checks, environments


def test_a_hardened_cluster_under_a_company_pki_is_renumbered(cluster: LabCluster, tmp_path: Path) -> None:
    hosts = list(cluster.hosts.values())
    environments.convert(hosts, tmp_path / "pki")
    cluster.reboot()
    wait_for_control_plane(cluster)
    for host in hosts:
        environments.mount_state_with_noexec(host)
        assert environments.has_wildcard_listener(host)
    profiles = environments.certificate_profiles(hosts)

    assert_collect_lists_the_members(cluster)
    assert_quiesce_reads_the_database(LabChange(cluster, tmp_path / "restore", method="restore"))
    wait_for_control_plane(cluster)

    lab_change = LabChange(cluster, tmp_path / "rolling")
    assert_missing_connection_is_detected(lab_change)
    lab_change.run_plan()
    print(lab_change.format_durations())
    assert environments.installed_tools(lab_change, "master1") == {"etcdctl"}
    assert environments.certificate_profiles(hosts) == profiles
    assert all(environments.has_wildcard_listener(host) for host in hosts)
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    accept(cluster)


def wait_for_control_plane(cluster: LabCluster) -> None:
    cluster.wait_healthy(180)
    for node in cluster.spec.nodes:
        cluster.kubectl_or_fail("get", "--raw=/readyz", f"--server=https://{node.old}:6443", seconds=180)


def assert_collect_lists_the_members(cluster: LabCluster) -> None:
    host = cluster["master1"]
    host.write_text("/root/collect.sh", collect_script_text())
    facts = host.run_or_fail(["bash", "-c", "bash /root/collect.sh | tar -xO --wildcards '*host.txt'"], timeout=180)
    assert {line.split("\t")[1] for line in facts.splitlines() if line.startswith("member\t")} == set(cluster.hosts)


def assert_missing_connection_is_detected(lab_change: LabChange) -> None:
    """Run this part of the health check for a member that is connected, and for one that does not exist."""
    declarations = "".join(
        f"etcd_member {member.name} {member.old} {member.new}\n" for member in lab_change.planned_members
    )
    code = f"""cd {FOLDER_ON_HOST}; source lib/all.sh
        {declarations}etcd_member absent 192.168.100.99 192.168.110.99
        this_member master1; etcd_ports 2379 2380
        with_retries members_are_connected master2 && ! members_are_connected absent && echo "$problem_code"
    """
    assert lab_change["master1"].run_or_fail(["bash", "-c", code]) == "member-not-connected\n"


def assert_quiesce_reads_the_database(lab_change: LabChange) -> None:
    """Stop one member and start it again. The other two keep quorum."""
    for phase in ("preflight", "prepare", "quiesce"):
        lab_change.apply("master1", phase)
    assert environments.installed_tools(lab_change, "master1") == {"etcdctl", "etcdutl"}
    revision, _, _ = lab_change.snapshots["master1"]
    assert revision > 0
    lab_change.undo("master1", "quiesce")
    lab_change.undo("master1", "prepare")
