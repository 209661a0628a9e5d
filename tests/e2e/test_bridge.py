"""A real control plane crashes under load and boots on new addresses. It is reconnected, and then each host moves."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, worker
from harness.lab_change import LabChange, file_checksums
from harness.versions import OLD_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import lab_cluster

SPEC = ClusterSpec(OLD_VERSION, workers=(worker(1),))


@pytest.fixture
def cluster() -> Iterator[LabCluster]:
    with lab_cluster(SPEC) as running:
        yield running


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
    cluster_checks.assert_kubeadm_works(cluster, "master1")
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change, seconds=60)
    accept(cluster)
