"""etcd as a service of the real systemd, next to kube-apiserver as Kubespray installs it."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import lab_cluster

SPEC = ClusterSpec(CURRENT_VERSION, etcd_service=True)


def test_members_move_and_roll_back_even_if_a_unit_is_not_enabled(tmp_path: Path) -> None:
    """systemd unloads a stopped unit that is not enabled, and `systemctl reset-failed` then fails."""
    with lab_cluster(SPEC) as cluster:
        cluster["master1"].run_or_fail(["systemctl", "disable", "etcd"])
        lab_change = LabChange(cluster, tmp_path, objects="kubeadm")
        with ApiLoad(cluster, pause=0.1) as load:
            lab_change.run_plan(until="master1 move")
            lab_change.apply("master1", "move")
            lab_change.undo("master1", "move")
            lab_change.run_plan(start="master1 move", until="master2 move")
            assert lab_change.run_and_kill("master2", "apply", "move", before="systemctl start --no-block").exit == 137
            lab_change.run_plan(start="master2 move")
            load.wait_for(100)
        print(load.summary(), lab_change.format_durations(), sep="\n")
        assert load.lost() == []
        cluster_checks.assert_change_is_complete(cluster, lab_change)
        cluster["master1"].run_or_fail(["systemctl", "enable", "etcd"])
        accept(cluster)
