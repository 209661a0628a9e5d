"""`bridge` and `restore` on real control planes, killed after each command of every phase that changes something."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks as state
from tests.support.lab_cluster import spec_id

SHAPES = [ClusterSpec(CURRENT_VERSION), ClusterSpec(OLD_VERSION)]
KILLED = {
    "bridge": ("reconnect", "prepare", "move", "release", "finish"),
    "restore": ("prepare", "quiesce", "restore", "reopen"),
}
MAY_ONLY_LOOK = (" release", " finish")  # they change something where somebody still calls from an old address
A_MINUTE = 60


def everything_is_killed(real: LabChange, method: str, start: str = "", until: str = "") -> dict[str, int]:
    """Run each step of the plan with a kill at every command. Return the number of kills for each step."""
    doing, found = not start, {}
    for line in real.change.order:
        host, what = line.host, line.phase or line.action
        doing = doing or f"{host} {what}" == start
        if f"{host} {what}" == until:
            break
        if doing and line.phase in KILLED[method]:
            found[f"{host} {what}"] = real.kill_at_every_command(host, "apply", line.phase)
        elif doing and line.kind == "phase":
            real.apply(host, line.phase)
        elif doing:
            real.do_address_step(host, line.action)
    return found


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=spec_id, scope="function")
def test_bridge_resumes_after_each_kill_and_a_move_can_be_undone(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, method="bridge")
    with ApiLoad(cluster) as load:
        load.wait_for(200)
        real.reboot_on_new_addresses(crash=True)
        met = everything_is_killed(real, "bridge", until="master1 release")
        assert real.kill_at_every_command("master1", "undo", "move") > 1
        state.assert_leases_are_renewed(cluster, A_MINUTE)
        assert real.kill_at_every_command("master1", "apply", "move") > 1
        met |= everything_is_killed(real, "bridge", start="master1 release")
        load.wait_for(100)
    print(load.summary(), met, sep="\n")
    assert load.lost() == []
    assert all(count > 0 for what, count in met.items() if not what.endswith(MAY_ONLY_LOOK)), met
    state.assert_leases_are_renewed(cluster, A_MINUTE)
    state.assert_change_is_complete(cluster, real)
    accept(cluster)


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=spec_id, scope="function")
def test_restore_resumes_after_each_kill_and_can_be_undone(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, method="restore")
    state.create_deployment(cluster)
    with ApiLoad(cluster) as load:
        load.wait_for(200)
        real.run_plan(until="master1 quiesce")
        load.send("pause")
        met = everything_is_killed(real, "restore", start="master1 quiesce", until="master1 reopen")
        assert real.kill_at_every_command("master3", "undo", "restore") > 1
        assert real.kill_at_every_command("master3", "apply", "restore") > 1
        met |= everything_is_killed(real, "restore", start="master1 reopen")
        load.send("resume")
        load.wait_for(100, A_MINUTE)
    print(load.summary(), met, sep="\n")
    assert load.lost() == []
    assert all(count > 0 for what, count in met.items() if not what.endswith(MAY_ONLY_LOOK)), met
    state.assert_leases_are_renewed(cluster, A_MINUTE)
    state.assert_change_is_complete(cluster, real)
    assert cluster.kubectl("scale", "deployment", "web", "--replicas=5").exit == 0
    state.wait_for_pods(cluster, 5)
    accept(cluster)
