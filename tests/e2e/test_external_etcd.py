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
from tests.support import cluster_checks as state
from tests.support.lab_cluster import spec_id
from tests.support.pki import openssl

CA, CA_KEY = "/etc/kubernetes/pki/etcd/ca.crt", "/etc/kubernetes/pki/etcd/ca.key"
SHAPES = [
    ClusterSpec(version, nodes=staying_masters(1, 2), joining=staying_masters(3, 3), etcd_hosts=etcd_hosts())
    for version in (CURRENT_VERSION, OLD_VERSION)
]


def servers(cluster: LabCluster, host: str) -> set[str]:
    """Return the etcd servers in the arguments of the kube-apiserver that runs on this host."""
    (pid,) = cluster[host].processes("kube-apiserver")
    return set(re.findall(r"https://([0-9.]+):2379", Path(f"/proc/{pid}/cmdline").read_text()))


def addresses(cluster: LabCluster, *which: str) -> set[str]:
    return {str(getattr(node, side)) for node in cluster.spec.members for side in which}


def killed_and_carried_on(real: LabChange, host: str, phase: str) -> None:
    """Kill the phase at the rename, while kubelet is stopped, and run it again."""
    ran = real.run_and_kill(host, "apply", phase, before="mv /etc/kubernetes/")
    assert ran.exit == 137 and STOP in printed_commands(ran) and START not in printed_commands(ran), ran.text
    real.apply(host, phase)


def signed_on_the_first(real: LabChange, host: str) -> None:
    """Sign on the first host the certificates that `prepare` requests.

    kubeadm's documentation leaves the key of etcd's CA only on that host.
    """
    said = real.run_checked(host, "apply", "prepare", expect=3).text
    folders = sorted(real[host].path(f"{real.state}/reissue").iterdir())
    assert [folder.name for folder in folders if f"/{folder.name}/crt is missing" in said] == ["peer.crt", "server.crt"]
    for number, folder in enumerate(folders, 100):
        openssl(
            "x509", "-req", "-in", folder / "csr", "-CA", real["etcd1"].path(CA), "-CAkey", real["etcd1"].path(CA_KEY),
            "-set_serial", str(number), "-extfile", folder / "cnf", "-extensions", "same", "-days", "300", "-out", folder / "crt",
        )  # fmt: skip
    real.apply(host, "prepare")


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=spec_id)
def test_the_members_move_without_api_downtime(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, objects="kubeadm")
    before, without_key = real.members("etcd1"), ("etcd2", "etcd3")
    for host in without_key:
        real[host].run_or_fail(["rm", CA_KEY])
    with ApiLoad(cluster) as load:
        real.run_plan(until="etcd2 prepare")
        for host in without_key:
            signed_on_the_first(real, host)
        real.run_plan(start="etcd1 add", until="master1 widen")
        killed_and_carried_on(real, "master1", "widen")
        assert servers(cluster, "master1") == addresses(cluster, "old", "new")
        real.run_plan(start="master1 widen", until="etcd2 move")
        killed_and_carried_on(real, "etcd2", "move")
        real.undo("etcd2", "move")
        real.run_plan(start="etcd2 move", until="master1 cluster")
        assert real.kill_at_every_command("master1", "apply", "cluster") >= 2 and state.objects_with_old(cluster) == []
        assert real.kill_at_every_command("master1", "undo", "cluster") >= 2
        assert state.objects_with_old(cluster) == ["kubeadm-config"]
        real.run_plan(start="master1 cluster")
        load.wait_for(100)
    print(load.summary(), real.format_durations(), sep="\n")
    assert (load.lost(), load.unanswered) == ([], [])
    after = real.members("etcd1")
    assert {name: m[0] for name, m in after.items()} == {name: m[0] for name, m in before.items()}
    for master in cluster.spec.nodes:
        assert servers(cluster, master.name) == addresses(cluster, "new")
    assert real.old_connections() == []
    state.assert_leases_are_renewed(cluster)
    assert state.files_with(cluster, "old") == []
    state.assert_no_staged_files(real)
    assert state.objects_with_old(cluster) == []
    state.assert_administration_works(cluster)
    state.assert_works_without_old_addresses(cluster, real)
    accept(cluster)
