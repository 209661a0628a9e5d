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
from tests.support import cluster_checks as state
from tests.support.lab_cluster import spec_id

SHAPES = [ClusterSpec(version, workers=(worker(1),)) for version in (CURRENT_VERSION, OLD_VERSION)]


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=spec_id)
def test_the_same_cluster_returns_with_all_its_data(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, method="bridge")
    before = real.members("master1")
    with ApiLoad(cluster) as load:
        load.wait_for(200)
        real.reboot_on_new_addresses(crash=True)
        untouched = file_checksums(cluster)
        began, known = time.monotonic(), len(load.acked)
        real.run_plan(until="master1 preflight")
        load.wait_for(100)
        first = load.acked[known][1]
        assert file_checksums(cluster) == untouched
        real.run_plan(start="master1 preflight", until="master2 move")
        cluster.reboot("master2")
        real.apply("master2", "reconnect")
        real.run_plan(start="master2 move")
        load.wait_for(100)
    print(f"first write {first - began:.1f} s after the first reconnect began")
    print(load.summary(), real.format_durations(), sep="\n")
    assert load.lost() == []
    assert {name: m[0] for name, m in real.members("master1").items()} == {name: m[0] for name, m in before.items()}
    state.assert_change_is_complete(cluster, real)
    cluster.wait_ready(["worker1"])
    state.create_deployment(cluster)
    state.assert_kubeadm_works(cluster, "master1")
    state.assert_works_without_old_addresses(cluster, real, seconds=60)
    accept(cluster)


@pytest.mark.parametrize(
    "cluster",
    [ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1), workers=(worker(1),), endpoint="none")],
    indirect=True,
    ids=spec_id,
)
def test_a_worker_that_uses_an_old_control_plane_address_recovers(cluster: LabCluster, tmp_path: Path) -> None:
    """Run `on`, the command that RUNBOOK.md gives for kubelet.conf, and `off` when no file has the old address."""
    real = LabChange(cluster, tmp_path, method="bridge")
    old, new = str(cluster.spec.nodes[0].old), str(cluster.spec.nodes[0].new)
    at = cluster["worker1"]
    at.write_text("/root/reconnect.sh", (real.folder / "reconnect.sh").read_text())
    real.reboot_on_new_addresses(crash=True)
    real.apply("master1", "reconnect")
    at.run_or_fail(["bash", "/root/reconnect.sh", "on"])
    cluster.wait_ready(["master1", "worker1"])
    state.assert_leases_are_renewed(cluster)
    real.run_plan(start="master1 preflight", until="master1 release")
    page = (real.folder / "RUNBOOK.md").read_text()
    line = next(row.strip() for row in page.splitlines() if row.strip().startswith(f"sed -i 's#https://{old}:#"))
    at.run_or_fail(["bash", "-c", line])
    real.run_plan(start="master1 release")
    at.run_or_fail(["bash", "/root/reconnect.sh", "off"])
    state.assert_leases_are_renewed(cluster)
    assert f"server: https://{new}:6443" in at.read_text("/etc/kubernetes/kubelet.conf")
    accept(cluster)
