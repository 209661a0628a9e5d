"""A cut-over of the lab cluster with applications to another link, and both of its rollbacks."""

from __future__ import annotations

import shutil
import time
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from harness.lab_applications import MANUAL_IDS, follow_procedures, ids_in, rewritable_objects
from harness.lab_change import file_checksums
from harness.lab_cutover import (
    NEW_LINK,
    OLD_LINK,
    before_references,
    carry_nodes,
    consent_for,
    plan_cutover,
    run_until_shutdown,
    start_run_sh,
    wait_for_success,
)
from harness.lab_move import (
    SINGLE_WITH_APPLICATIONS,
    WHOLE_WITH_APPLICATIONS,
    Move,
    assert_cluster_is_on,
    without_disruption,
)
from harness.lab_recovery import assert_recovered
from tests.support.lab_cluster import lab_cluster


def carry_back(move: Move) -> None:
    """Roll back a complete cut-over, and check that it keeps what was written since."""
    cluster = move.cluster
    cluster.kubectl_or_fail("create", "configmap", "written-at-the-new-site")
    follow_procedures(cluster, move.folder, backwards=True)
    running = run_until_shutdown(move, "undo", "--confirm", "check-references")
    carry_nodes(cluster, OLD_LINK)
    wait_for_success(running)
    assert_cluster_is_on(cluster, "old")
    assert "192.168.110." not in cluster.kubectl_or_fail("get", "pods", "--all-namespaces", "--output=wide")
    cluster.get("configmap", "written-at-the-new-site")
    acceptance.check(cluster)


def test_five_nodes_are_cut_over_and_carried_back(tmp_path: Path) -> None:
    with lab_cluster(WHOLE_WITH_APPLICATIONS) as cluster:
        objects = rewritable_objects(cluster)
        move = plan_cutover(cluster, tmp_path)
        running = run_until_shutdown(move, "apply", *before_references(move))
        with ApiLoad(cluster) as load:
            load.wait_for(200)
            carry_nodes(cluster, NEW_LINK)
        wait_for_success(running)
        assert load.lost() == []

        assert ids_in(move.run_sh("apply", wait=1, expect=3).text) == MANUAL_IDS
        follow_procedures(cluster, move.folder)
        move.run_sh("apply")
        move.report()
        assert_recovered(cluster)

        carry_back(move)
        assert rewritable_objects(cluster) == objects


def test_a_cutover_is_called_off_then_killed_and_finished_with_a_late_worker(tmp_path: Path) -> None:
    with lab_cluster(SINGLE_WITH_APPLICATIONS) as cluster:
        before = file_checksums(cluster), rewritable_objects(cluster)
        move = plan_cutover(cluster, tmp_path)
        with without_disruption(cluster):
            move.run_sh("apply", "--to", move.steps_of("next-boot")[-1].line)
            move.run_sh("undo")
        assert (file_checksums(cluster), rewritable_objects(cluster)) == before
        assert_cluster_is_on(cluster, "old")

        move.run_sh("apply", "--to", move.steps_of("next-boot")[-2].line)
        assert move.kill_at_every_command(move.steps_of("next-boot")[-1]) > 0
        run_until_shutdown(move, "apply").kill_all()
        carry_nodes(cluster, NEW_LINK, late=["worker2"])

        move = Move(cluster, shutil.copytree(move.folder, tmp_path / "copy"))
        move.run_sh("apply", "--without", "worker2", *consent_for(move), "--to", move.steps_of("switch")[-1].line)
        cluster.wait_ready(["master1", "worker1"])

        running = start_run_sh(move, "apply", *before_references(move))
        time.sleep(20)
        cluster.boot(["worker2"])
        wait_for_success(running)
        follow_procedures(cluster, move.folder)
        move.run_sh("apply")
        move.report()
        acceptance.check(cluster)

        carry_back(move)
        assert (file_checksums(cluster), rewritable_objects(cluster)) == before
