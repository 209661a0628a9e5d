"""A real external etcd gets new addresses under load. Two real API servers run `widen` before and `switch` after."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, etcd_hosts, staying_masters
from harness.lab_change import START, STOP, LabChange
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import spec_id
from tests.support.pki import openssl

CA, CA_KEY = "/etc/kubernetes/pki/etcd/ca.crt", "/etc/kubernetes/pki/etcd/ca.key"
SPECS = [
    ClusterSpec(version, nodes=staying_masters(1, 2), joining=staying_masters(3, 3), etcd_hosts=etcd_hosts())
    for version in (CURRENT_VERSION, OLD_VERSION)
]


def etcd_servers_of(cluster: LabCluster, host: str) -> set[str]:
    """Return the etcd servers in the arguments of the kube-apiserver that runs on this host."""
    (pid,) = cluster[host].processes("kube-apiserver")
    return set(re.findall(r"https://([0-9.]+):2379", Path(f"/proc/{pid}/cmdline").read_text()))


def member_addresses(cluster: LabCluster, *sides: str) -> set[str]:
    return {str(getattr(node, side)) for node in cluster.spec.members for side in sides}


def kill_and_resume(lab_change: LabChange, host: str, phase: str) -> None:
    """Kill the phase at the rename, while kubelet is stopped, and run it again."""
    result = lab_change.run_and_kill(host, "apply", phase, before="mv /etc/kubernetes/")
    assert result.exit == 137 and STOP in printed_commands(result) and START not in printed_commands(result), (
        result.text
    )
    lab_change.apply(host, phase)


def prepare_without_ca_key(lab_change: LabChange, host: str) -> None:
    """Run `prepare`, sign the certificates that it requests with the CA key of the first host, and run it again.

    kubeadm's documentation leaves the key of etcd's CA only on that host.
    """
    output = lab_change.run_checked(host, "apply", "prepare", expect=3).text
    folders = sorted(lab_change[host].path(f"{lab_change.state}/reissue").iterdir())
    requested = [folder.name for folder in folders if f"/{folder.name}/crt is missing" in output]
    assert requested == ["peer.crt", "server.crt"]
    for number, folder in enumerate(folders, 100):
        openssl(
            "x509", "-req", "-in", folder / "csr",
            "-CA", lab_change["etcd1"].path(CA), "-CAkey", lab_change["etcd1"].path(CA_KEY),
            "-set_serial", str(number), "-extfile", folder / "cnf", "-extensions", "same",
            "-days", "300", "-out", folder / "crt",
        )  # fmt: skip
    lab_change.apply(host, "prepare")


@pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id)
def test_the_members_move_without_api_downtime(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, objects="kubeadm")
    before, hosts_without_key = lab_change.members("etcd1"), ("etcd2", "etcd3")
    for host in hosts_without_key:
        lab_change[host].run_or_fail(["rm", CA_KEY])
    with ApiLoad(cluster) as load:
        lab_change.run_plan(until="etcd2 prepare")
        for host in hosts_without_key:
            prepare_without_ca_key(lab_change, host)
        lab_change.run_plan(start="etcd1 add", until="master1 widen")
        kill_and_resume(lab_change, "master1", "widen")
        assert etcd_servers_of(cluster, "master1") == member_addresses(cluster, "old", "new")
        lab_change.run_plan(start="master1 widen", until="etcd2 move")
        kill_and_resume(lab_change, "etcd2", "move")
        lab_change.undo("etcd2", "move")
        lab_change.run_plan(start="etcd2 move", until="master1 cluster")
        assert (
            lab_change.kill_at_every_command("master1", "apply", "cluster") >= 2
            and cluster_checks.objects_with_old(cluster) == []
        )
        assert lab_change.kill_at_every_command("master1", "undo", "cluster") >= 2
        assert cluster_checks.objects_with_old(cluster) == ["kubeadm-config"]
        lab_change.run_plan(start="master1 cluster")
        load.wait_for(100)
    print(load.summary(), lab_change.format_durations(), sep="\n")
    assert (load.lost(), load.unanswered) == ([], [])
    after = lab_change.members("etcd1")
    assert {name: member[0] for name, member in after.items()} == {name: member[0] for name, member in before.items()}
    for master in cluster.spec.nodes:
        assert etcd_servers_of(cluster, master.name) == member_addresses(cluster, "new")
    assert lab_change.old_connections() == []
    cluster_checks.assert_leases_are_renewed(cluster)
    assert cluster_checks.files_with(cluster, "old") == []
    cluster_checks.assert_no_staged_files(lab_change)
    assert cluster_checks.objects_with_old(cluster) == []
    cluster_checks.assert_administration_works(cluster)
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change)
    accept(cluster)
