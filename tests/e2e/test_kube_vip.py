"""A move, a rollback and a recovery with real kube-vip as a static pod."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_move import accept_without_old_subnet, collect
from harness.lab_recovery import assert_recovered, assert_reports_pass, boot_in_new_subnet, recover
from tests.support.kube_vip_lab import SPEC, apply_under_probes, kill_in_handover_and_roll_back
from tests.support.lab_cluster import lab_cluster


@pytest.fixture
def cluster() -> Iterator[LabCluster]:
    with lab_cluster(SPEC) as running:
        yield running


def test_a_move_hardly_pauses_the_api(cluster: LabCluster, tmp_path: Path) -> None:
    apply_under_probes(collect(cluster, tmp_path))
    accept_without_old_subnet(cluster)


def test_a_move_that_is_killed_in_the_handover_is_rolled_back(cluster: LabCluster, tmp_path: Path) -> None:
    kill_in_handover_and_roll_back(collect(cluster, tmp_path))
    acceptance.wait_until_working(cluster)


def test_a_recovery_moves_the_vip(cluster: LabCluster, tmp_path: Path) -> None:
    boot_in_new_subnet(cluster)
    recover(cluster, tmp_path, SPEC.nodes[:1])
    assert_reports_pass(cluster, tmp_path)
    assert_recovered(cluster)
