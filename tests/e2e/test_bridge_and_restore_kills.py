"""`bridge` and `restore` on real control planes, killed after each command of every phase that changes something."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from harness.plan_steps import steps_between
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import spec_id

SPECS = [ClusterSpec(CURRENT_VERSION), ClusterSpec(OLD_VERSION)]
KILLED_PHASES = {
    "bridge": ("reconnect", "prepare", "move", "release", "finish"),
    "restore": ("prepare", "quiesce", "restore", "reopen"),
}
# These phases change something only if a client is still connected from an old address.
MAY_RUN_NO_COMMAND = (" release", " finish")
RECOVERY_SECONDS = 60


def run_plan_with_kills(lab_change: LabChange, method: str, start: str = "", until: str = "") -> dict[str, int]:
    """Run each step of the plan with a kill at every command. Return the number of kills for each step."""
    kills = {}
    for step in steps_between(lab_change.change, start, until):
        if step.phase in KILLED_PHASES[method]:
            kills[f"{step.host} {step.phase}"] = lab_change.kill_at_every_command(step.host, "apply", step.phase)
        elif step.kind == "phase":
            lab_change.apply(step.host, step.phase)
        else:
            lab_change.do_address_step(step.host, step.action)
    return kills


@pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id, scope="function")
def test_bridge_resumes_after_each_kill_and_a_move_can_be_undone(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, method="bridge")
    with ApiLoad(cluster) as load:
        load.wait_for(200)
        lab_change.reboot_on_new_addresses(crash=True)
        kills = run_plan_with_kills(lab_change, "bridge", until="master1 release")
        assert lab_change.kill_at_every_command("master1", "undo", "move") > 1
        cluster_checks.assert_leases_are_renewed(cluster, RECOVERY_SECONDS)
        assert lab_change.kill_at_every_command("master1", "apply", "move") > 1
        kills |= run_plan_with_kills(lab_change, "bridge", start="master1 release")
        load.wait_for(100)
    print(load.summary(), kills, sep="\n")
    assert load.lost() == []
    assert all(count > 0 for step, count in kills.items() if not step.endswith(MAY_RUN_NO_COMMAND)), kills
    cluster_checks.assert_leases_are_renewed(cluster, RECOVERY_SECONDS)
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    accept(cluster)


@pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id, scope="function")
def test_restore_resumes_after_each_kill_and_can_be_undone(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, method="restore")
    cluster_checks.create_deployment(cluster)
    with ApiLoad(cluster) as load:
        load.wait_for(200)
        lab_change.run_plan(until="master1 quiesce")
        load.send("pause")
        kills = run_plan_with_kills(lab_change, "restore", start="master1 quiesce", until="master1 reopen")
        assert lab_change.kill_at_every_command("master3", "undo", "restore") > 1
        assert lab_change.kill_at_every_command("master3", "apply", "restore") > 1
        kills |= run_plan_with_kills(lab_change, "restore", start="master1 reopen")
        load.send("resume")
        load.wait_for(100, RECOVERY_SECONDS)
    print(load.summary(), kills, sep="\n")
    assert load.lost() == []
    assert all(count > 0 for step, count in kills.items() if not step.endswith(MAY_RUN_NO_COMMAND)), kills
    cluster_checks.assert_leases_are_renewed(cluster, RECOVERY_SECONDS)
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    assert cluster.kubectl("scale", "deployment", "web", "--replicas=5").exit == 0
    cluster_checks.wait_for_pods(cluster, 5)
    accept(cluster)
