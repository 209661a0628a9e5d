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
from harness.versions import NOW, OLD
from tests.support import real_state as state
from tests.support.lab_cluster import lab_cluster, named

SHAPES = [ClusterSpec(NOW), ClusterSpec(OLD)]


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=named)
def test_nothing_written_before_the_snapshot_is_lost(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, method="restore", objects="kubeadm")
    state.a_deployment_gets_its_pods(cluster)
    with ApiLoad(cluster) as load:
        load.wait_for(200, 120)
        real.follow_the_order(until="master1 quiesce")
        began = time.monotonic()
        real.follow_the_order(start="master1 quiesce", until="master1 replace")  # the load goes on until nobody answers
        load.send("pause")
        real.follow_the_order(start="master1 replace")
        resumed = time.monotonic()
        load.send("resume")
        load.wait_for(100, 120)
    first = next(at for _, at in load.acked if at > resumed)
    print(
        f"{resumed - began:.1f} s from the first quiesce to the last reopen, first write {first - resumed:.1f} s after it"
    )
    print(load.summary(), real.seconds(), sep="\n")
    assert load.lost() == []
    state.the_change_is_whole(cluster, real)
    scaled = cluster.kubectl("scale", "deployment", "web", "--replicas=5")
    assert scaled.exit == 0, scaled.text
    state.pods_are_ready(cluster, 5)
    state.kubeadm_works(cluster, "master1")
    state.old_addresses_are_off(cluster, real)
    accept(cluster)


@pytest.mark.parametrize("version", [NOW, OLD])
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
            real.follow_the_order()
            assert list(real.snapshots) == ["master1"]
            load.send("resume")
            load.wait_for(100, 120)
        print(load.summary(), real.seconds(), sep="\n")
        assert set(load.lost()) <= last
        state.the_change_is_whole(made, real)
        state.its_owner_works(made)
        accept(made)
