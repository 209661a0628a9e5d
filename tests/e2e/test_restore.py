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
from tests.support import cluster_checks
from tests.support.lab_cluster import lab_cluster, spec_id

SPECS = [ClusterSpec(CURRENT_VERSION), ClusterSpec(OLD_VERSION)]


@pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id)
def test_nothing_written_before_the_snapshot_is_lost(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, method="restore", objects="kubeadm")
    cluster_checks.create_deployment(cluster)
    with ApiLoad(cluster) as load:
        load.wait_for(200, 120)
        lab_change.run_plan(until="master1 quiesce")
        began = time.monotonic()
        # The load continues until no API server responds.
        lab_change.run_plan(start="master1 quiesce", until="master1 replace")
        load.send("pause")
        lab_change.run_plan(start="master1 replace")
        resumed = time.monotonic()
        load.send("resume")
        load.wait_for(100, 120)
    first_write_at = next(at for _, at in load.acked if at > resumed)
    print(
        f"{resumed - began:.1f} s from the first quiesce to the last reopen, "
        f"first write {first_write_at - resumed:.1f} s after it"
    )
    print(load.summary(), lab_change.format_durations(), sep="\n")
    assert load.lost() == []
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    result = cluster.kubectl("scale", "deployment", "web", "--replicas=5")
    assert result.exit == 0, result.text
    cluster_checks.wait_for_pods(cluster, 5)
    cluster_checks.assert_kubeadm_works(cluster, "master1")
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change)
    accept(cluster)


@pytest.mark.parametrize("version", [CURRENT_VERSION, OLD_VERSION])
def test_all_members_are_restored_from_the_only_host_with_data(version: str, tmp_path: Path) -> None:
    """Two of three disks are lost under load. Writes that the third host had not seen committed may be missing."""
    with lab_cluster(ClusterSpec(version)) as cluster:
        lab_change = LabChange(
            cluster, tmp_path, method="restore", objects="kubeadm", accept_loss=True, tools="/opt/etcd"
        )
        with ApiLoad(cluster) as load:
            load.wait_for(200, 120)
            lost_hosts = [cluster["master2"], cluster["master3"]]
            for host in lost_hosts:
                host.down()
            load.send("pause")
            for host in lost_hosts:
                stopped = host.path(f"{cluster_checks.MANIFESTS}.stopped")  # as described in RUNBOOK.md
                stopped.mkdir()
                host.path(f"{cluster_checks.MANIFESTS}/etcd.yaml").rename(stopped / "etcd.yaml")
                shutil.rmtree(host.path("/var/lib/etcd/member"))
                host.copy_in(cluster.programs.etcd, "/opt/etcd")
                host.up()
            last_writes = {name for name, _ in load.acked[-4:]}  # one for each writer
            lab_change.run_plan()
            assert list(lab_change.snapshots) == ["master1"]
            load.send("resume")
            load.wait_for(100, 120)
        print(load.summary(), lab_change.format_durations(), sep="\n")
        assert set(load.lost()) <= last_writes
        cluster_checks.assert_change_is_complete(cluster, lab_change)
        cluster_checks.assert_administration_works(cluster)
        accept(cluster)
