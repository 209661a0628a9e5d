"""A rollback and a move with real kube-vip as a static pod."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import acceptance
from harness.lab_move import accept_without_old_subnet, collect
from tests.support.kube_vip_lab import SPEC, apply_under_probes, kill_in_handover_and_roll_back
from tests.support.lab_cluster import lab_cluster


def test_a_move_is_killed_and_rolled_back_and_then_hardly_pauses_the_api(tmp_path: Path) -> None:
    with lab_cluster(SPEC) as cluster:
        move = collect(cluster, tmp_path)
        kill_in_handover_and_roll_back(move)
        acceptance.wait_until_working(cluster)
        apply_under_probes(move)
        accept_without_old_subnet(cluster)
