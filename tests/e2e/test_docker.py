"""`rolling` and `restore` on the oldest Kubernetes, whose container runtime is Docker."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import START, LabChange
from tests.support import cluster_checks
from tests.support.lab_cluster import lab_cluster

SPEC = ClusterSpec(version="1.20.3", docker=True)


def test_rolling_survives_a_kill_a_power_cut_and_an_undo(tmp_path: Path) -> None:
    with lab_cluster(SPEC) as cluster:
        lab_change = LabChange(cluster, tmp_path, objects="kubeadm")
        with ApiLoad(cluster) as load:
            load.wait_for(100)
            lab_change.run_plan(until="master1 move")
            assert lab_change.run_and_kill("master1", "apply", "move", before="mv /etc/kubernetes/").exit == 137

            lab_change.run_plan(start="master1 move", until="master2 move")
            assert lab_change.run_and_kill("master2", "apply", "move", before=START).exit == 137
            cluster.reboot("master2")
            cluster.wait_healthy(120)

            lab_change.run_plan(start="master2 move", until="master3 move")
            lab_change.apply("master3", "move")
            lab_change.undo("master3", "move")
            assert cluster_checks.files_with(cluster, "new", "master3") == []

            lab_change.run_plan(start="master3 move")
            load.wait_for(100, 120)
        assert_cluster_works(lab_change, load)


def test_a_restore_loses_no_write_and_its_objects_still_work(tmp_path: Path) -> None:
    with lab_cluster(SPEC) as cluster:
        lab_change = LabChange(cluster, tmp_path, method="restore", objects="kubeadm")
        cluster_checks.create_deployment(cluster)
        with ApiLoad(cluster) as load:
            load.wait_for(100)
            lab_change.run_plan(until="master1 replace")
            load.send("pause")
            lab_change.run_plan(start="master1 replace")
            load.send("resume")
            load.wait_for(100, 120)
        cluster.kubectl_or_fail("scale", "deployment", "web", "--replicas=5")
        cluster_checks.wait_for_pods(cluster, 5)
        assert_cluster_works(lab_change, load)


def assert_cluster_works(lab_change: LabChange, load: ApiLoad) -> None:
    cluster = lab_change.cluster
    print(load.summary(), lab_change.format_durations(), sep="\n")
    assert load.lost() == []
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    cluster_checks.assert_kubeadm_works(cluster, "master1")
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change)
    accept(cluster)
