"""A move, a recovery and a rollback with the real Calico. docs/lab.md lists the add-ons that these tests need."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_move import (
    NEW_SUBNET,
    SINGLE,
    accept_without_old_subnet,
    assert_cluster_is_on,
    collect,
    without_disruption,
)
from harness.lab_policy import ALLOWED_SERVICE, always_denied, assert_policy_works, enforce_policy
from harness.lab_recovery import assert_recovered, assert_reports_pass, boot_in_first_subnet, recover
from tests.support.lab_cluster import addon_directory, lab_cluster

# The ipipMode and the vxlanMode of the pool.
MODES = {"bgp": ("Never", "Never"), "vxlan-cross-subnet": ("Never", "CrossSubnet")}
# Its liveness probe fails if the only API server is down for long.
MAY_RESTART = ("kube-system/calico-kube-controllers",)


def test_a_move_with_bgp_loses_no_connection_and_a_recovery_follows(tmp_path: Path) -> None:
    with lab_cluster(spec_of("bgp")) as cluster:
        prepare(cluster, "bgp")
        check_move(cluster, tmp_path)
        check_recovery(cluster, tmp_path)


def test_a_switch_with_vxlan_is_killed_and_the_change_is_rolled_back(tmp_path: Path) -> None:
    """CrossSubnet needs both the temporary routes and the VXLAN device without a source."""
    with lab_cluster(spec_of("vxlan-cross-subnet")) as cluster:
        prepare(cluster, "vxlan-cross-subnet")
        check_kills_and_rollback(cluster, tmp_path)
        cluster.retire_subnet(NEW_SUBNET)
        acceptance.accept(cluster)


def spec_of(mode: str) -> ClusterSpec:
    return replace(SINGLE, joining=(), network_plugin=addon_directory(f"calico-{mode}"))


def prepare(cluster: LabCluster, mode: str) -> None:
    (pool,) = cluster.get("ippools.crd.projectcalico.org")["items"]
    assert tuple(pool["spec"].get(key, "Never") for key in ("ipipMode", "vxlanMode")) == MODES[mode]
    enforce_policy(cluster)


@contextmanager
def measured(cluster: LabCluster) -> Iterator[None]:
    with without_disruption(cluster, may_restart=MAY_RESTART, services=(ALLOWED_SERVICE,)), always_denied(cluster):
        yield


def check_move(cluster: LabCluster, directory: Path) -> None:
    move = collect(cluster, directory)
    with measured(cluster):
        move.run_sh("apply")
    move.report()
    assert_nothing_temporary_is_left(cluster)
    accept_without_old_subnet(cluster)
    assert_policy_works(cluster)


def check_recovery(cluster: LabCluster, directory: Path) -> None:
    boot_in_first_subnet(cluster)
    recover(cluster, directory, cluster.spec.machines)
    assert_reports_pass(cluster, directory)
    assert_recovered(cluster)
    assert_policy_works(cluster)


def check_kills_and_rollback(cluster: LabCluster, directory: Path) -> None:
    move = collect(cluster, directory)
    with measured(cluster):
        for phase in ("keep-pod-paths", "switch", "release-pod-paths"):
            step = move.steps_of(phase)[0]
            move.run_sh("apply", "--to", step.line - 1)
            kills = move.kill_at_every_command(step)
            print(f"{phase} on {step.host} was killed {kills} times")
            assert kills > 0
        move.run_sh("apply", "--to", move.steps_of("release-pod-paths")[-1].line)
        move.run_sh("undo")
    assert_cluster_is_on(cluster, "old")
    assert_nothing_temporary_is_left(cluster)


def assert_nothing_temporary_is_left(cluster: LabCluster) -> None:
    assert "externalNodesList" not in cluster.get("felixconfigurations.crd.projectcalico.org", "default")["spec"]
    for machine in cluster.hosts.values():
        assert "32765:" not in machine.run_or_fail(["ip", "rule"])
        assert "149149" not in machine.run_or_fail(["ip", "route", "show", "table", "all"])
        devices = machine.run_or_fail(["ip", "-details", "-oneline", "link", "show", "type", "vxlan"])
        assert all(" local " in device for device in devices.splitlines())
