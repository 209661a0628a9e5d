"""A lab cluster behind real kube-vip, and what its tests share. docs/lab.md describes the add-on."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_move import WHOLE, WORKERS, Move, assert_cluster_is_on, without_disruption
from tests.support.lab_cluster import addon_directory

SPEC = replace(WHOLE, endpoint="kube-vip", workers=WORKERS[:1], joining=(), addons=(addon_directory("kube-vip"),))
LONGEST_WRITE_GAP = 3


def holders(cluster: LabCluster, vip: str) -> list[str]:
    show = ["ip", "-o", "address", "show", "to", vip]
    return [node.name for node in SPEC.nodes if cluster[node.name].run_or_fail(show)]


def apply_under_probes(move: Move) -> None:
    with without_disruption(move.cluster) as (_, load):
        result = move.run_sh("apply")
    assert "[vip-not-taken-over]" not in result.text
    assert len(holders(move.cluster, SPEC.new_vip)) == 1
    assert load.largest_gap() < LONGEST_WRITE_GAP
    move.report()


def kill_in_handover_and_roll_back(move: Move) -> None:
    """Kill the first `move` of a node with a VIP while kubelet and kube-vip are stopped, then undo the change."""
    cluster = move.cluster
    for step in move.steps_of("move"):
        move.run_sh("apply", "--to", step.line - 1)
        if step.host in holders(cluster, SPEC.vip) + holders(cluster, SPEC.new_vip):
            break
    machine = cluster[step.host]
    runbook = f"{move.change.state_directory}/folder/runbook.sh"
    running = machine.start(["bash", "-c", f"echo $$ >/run/runbook.pid; exec bash {runbook} apply move"])
    machine.wait_for(lambda: len(machine.processes("kube-vip")) < 2, 60, "kube-vip has stopped")
    machine.run_or_fail(["bash", "-c", "kill -KILL $(cat /run/runbook.pid)"])
    assert running.wait(30).exit != 0
    assert machine.run_or_fail(["ip", "-o", "address", "show", "dev", "lo", "scope", "global"])

    move.run_sh("undo")
    assert_cluster_is_on(cluster, "old")
    assert len(holders(cluster, SPEC.vip)) == 1
