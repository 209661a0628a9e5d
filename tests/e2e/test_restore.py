"""A real control plane with quorum is restored from one snapshot onto new addresses, and its objects still work."""

from __future__ import annotations

import shutil
import time
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks as state
from tests.support.lab_cluster import lab_cluster, spec_id

SHAPES = [ClusterSpec(CURRENT_VERSION), ClusterSpec(OLD_VERSION)]


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=spec_id)
def test_nothing_written_before_the_snapshot_is_lost(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, method="restore", objects="kubeadm")
    state.create_deployment(cluster)
    with ApiLoad(cluster) as load:
        load.wait_for(200, 120)
        real.run_plan(until="master1 quiesce")
        began = time.monotonic()
        real.run_plan(start="master1 quiesce", until="master1 replace")  # the load goes on until nobody answers
        load.send("pause")
        real.run_plan(start="master1 replace")
        resumed = time.monotonic()
        load.send("resume")
        load.wait_for(100, 120)
    first = next(at for _, at in load.acked if at > resumed)
    print(
        f"{resumed - began:.1f} s from the first quiesce to the last reopen, first write {first - resumed:.1f} s after it"
    )
    print(load.summary(), real.format_durations(), sep="\n")
    assert load.lost() == []
    state.assert_change_is_complete(cluster, real)
    scaled = cluster.kubectl("scale", "deployment", "web", "--replicas=5")
    assert scaled.exit == 0, scaled.text
    state.wait_for_pods(cluster, 5)
    state.assert_kubeadm_works(cluster, "master1")
    state.assert_works_without_old_addresses(cluster, real)
    accept(cluster)


@pytest.mark.parametrize("version", [CURRENT_VERSION, OLD_VERSION])
def test_all_members_are_restored_from_the_only_host_with_data(version: str, tmp_path: Path) -> None:
    """Two of three disks are lost under load. Writes that the third host had not seen committed may be missing."""
    with lab_cluster(ClusterSpec(version)) as made:
        real = LabChange(made, tmp_path, method="restore", objects="kubeadm", accept_loss=True, tools="/opt/etcd")
        with ApiLoad(made) as load:
            load.wait_for(200, 120)
            lost = [made["master2"], made["master3"]]
            for host in lost:
                host.down()
            load.send("pause")
            for host in lost:
                stopped = host.path(f"{state.MANIFESTS}.stopped")  # as RUNBOOK.md says
                stopped.mkdir()
                host.path(f"{state.MANIFESTS}/etcd.yaml").rename(stopped / "etcd.yaml")
                shutil.rmtree(host.path("/var/lib/etcd/member"))
                host.copy_in(made.programs.etcd, "/opt/etcd")
                host.up()
            last = {name for name, _ in load.acked[-4:]}  # one of each writer
            real.run_plan()
            assert list(real.snapshots) == ["master1"]
            load.send("resume")
            load.wait_for(100, 120)
        print(load.summary(), real.format_durations(), sep="\n")
        assert set(load.lost()) <= last
        state.assert_change_is_complete(made, real)
        state.assert_administration_works(made)
        accept(made)
