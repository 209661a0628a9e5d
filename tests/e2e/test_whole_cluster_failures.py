"""A move of the whole cluster that is killed, loses a node's power, or is rolled back."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from etcd_renumber.methods.whole_cluster import CONFIRMING_PHASE
from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from harness.lab_move import (
    NEW_SUBNET,
    SINGLE,
    WHOLE,
    accept_without_old_subnet,
    assert_cluster_is_on,
    collect,
    without_disruption,
)
from tests.support.lab_cluster import lab_cluster

# The phases of a move of the whole cluster that change something, and the host on which each is killed.
KILL_HOSTS = {
    "add-address": "worker1",
    "open-endpoint": "master2",
    "cluster": "master1",
    "switch": "worker1",
    "gateway": "worker1",
    "confirm-gateway": "worker1",
    "close-endpoint": "master2",
    "remove-address": "worker1",
    "release": "worker1",
    "finish": "worker1",
}


def test_a_finished_change_is_rolled_back_although_kubelet_had_no_node_ip(tmp_path: Path) -> None:
    """The old address comes back as the interface's second one, which kubelet would not choose by itself."""
    with lab_cluster(replace(SINGLE, node_ip=False)) as cluster:
        move = collect(cluster, tmp_path)
        move.run_sh("apply")
        with without_disruption(cluster):
            move.run_sh("undo", "--confirm", "check-references")
        assert_cluster_is_on(cluster, "old")
        assert "--node-ip" not in cluster["worker1"].read_text("/var/lib/kubelet/kubeadm-flags.env")
        assert "node-public-ip" not in cluster.kubectl_or_fail(
            "get", "nodes", "--output=yaml", "--show-managed-fields=false"
        )
        cluster.retire_subnet(NEW_SUBNET)
        acceptance.accept(cluster)


def test_each_new_phase_is_killed_and_two_nodes_reboot_in_the_middle(tmp_path: Path) -> None:
    with lab_cluster(WHOLE) as cluster:
        move = collect(cluster, tmp_path)
        with ApiLoad(cluster, pause=0.1) as load:
            for step in move.change.order:
                if KILL_HOSTS.get(step.phase) == step.host:
                    # run.sh would run a confirming phase together with the one before it.
                    if step.phase not in CONFIRMING_PHASE.values():
                        move.run_sh("apply", "--to", step.line - 1)
                    kills = move.kill_at_every_command(step)
                    print(f"{step.phase} on {step.host} was killed {kills} times")
                    assert kills > 0
                if (step.phase, step.host) == ("switch", "worker1"):
                    # master3 has moved, and worker2 has both addresses but has not switched.
                    cluster.reboot("master3", "worker2")
                    acceptance.wait_until_working(cluster)
            move.run_sh("apply")
        assert load.lost() == []
        accept_without_old_subnet(cluster)
