"""A real control plane crashes under load and boots on new addresses. It is reconnected, and then each host moves."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters, worker
from harness.lab_change import LabChange, file_checksums
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import spec_id

SPECS = [ClusterSpec(version, workers=(worker(1),)) for version in (CURRENT_VERSION, OLD_VERSION)]


@pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id)
def test_the_same_cluster_returns_with_all_its_data(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, method="bridge")
    before = lab_change.members("master1")
    with ApiLoad(cluster) as load:
        load.wait_for(200)
        lab_change.reboot_on_new_addresses(crash=True)
        checksums = file_checksums(cluster)
        began, writes_before = time.monotonic(), len(load.acked)
        lab_change.run_plan(until="master1 preflight")
        load.wait_for(100)
        first_write_at = load.acked[writes_before][1]
        assert file_checksums(cluster) == checksums
        lab_change.run_plan(start="master1 preflight", until="master2 move")
        cluster.reboot("master2")
        lab_change.apply("master2", "reconnect")
        lab_change.run_plan(start="master2 move")
        load.wait_for(100)
    print(f"first write {first_write_at - began:.1f} s after the first reconnect began")
    print(load.summary(), lab_change.format_durations(), sep="\n")
    assert load.lost() == []
    assert {name: member[0] for name, member in lab_change.members("master1").items()} == {
        name: member[0] for name, member in before.items()
    }
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    cluster.wait_ready(["worker1"])
    cluster_checks.create_deployment(cluster)
    cluster_checks.assert_kubeadm_works(cluster, "master1")
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change, seconds=60)
    accept(cluster)


@pytest.mark.parametrize(
    "cluster",
    [ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1), workers=(worker(1),), endpoint="none")],
    indirect=True,
    ids=spec_id,
)
def test_a_worker_that_uses_an_old_control_plane_address_recovers(cluster: LabCluster, tmp_path: Path) -> None:
    """Run `on`, the command that RUNBOOK.md gives for kubelet.conf, and `off` when no file has the old address."""
    lab_change = LabChange(cluster, tmp_path, method="bridge")
    old, new = str(cluster.spec.nodes[0].old), str(cluster.spec.nodes[0].new)
    worker_host = cluster["worker1"]
    worker_host.write_text("/root/reconnect.sh", (lab_change.folder / "reconnect.sh").read_text())
    lab_change.reboot_on_new_addresses(crash=True)
    lab_change.apply("master1", "reconnect")
    worker_host.run_or_fail(["bash", "/root/reconnect.sh", "on"])
    cluster.wait_ready(["master1", "worker1"])
    cluster_checks.assert_leases_are_renewed(cluster)
    lab_change.run_plan(start="master1 preflight", until="master1 release")
    page = (lab_change.folder / "RUNBOOK.md").read_text()
    sed_command = next(row.strip() for row in page.splitlines() if row.strip().startswith(f"sed -i 's#https://{old}:#"))
    worker_host.run_or_fail(["bash", "-c", sed_command])
    lab_change.run_plan(start="master1 release")
    worker_host.run_or_fail(["bash", "/root/reconnect.sh", "off"])
    cluster_checks.assert_leases_are_renewed(cluster)
    assert f"server: https://{new}:6443" in worker_host.read_text("/etc/kubernetes/kubelet.conf")
    accept(cluster)
