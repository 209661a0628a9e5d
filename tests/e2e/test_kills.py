"""Kills `move` and its undo on a real control plane, in each state that matters to Kubernetes.

test_kill_and_rerun.py and test_kill_and_undo.py in tests/integration/rolling/ kill them after every single command, on
real etcd.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_change import LabChange, under_load
from tests.support import cluster_checks
from tests.support.lab_cluster import ON_BOTH_VERSIONS

pytestmark = ON_BOTH_VERSIONS
HOST = "master2"
OPPOSITE_VERB = {"apply": "undo", "undo": "apply"}
SIDE_AFTER = {"apply": "new", "undo": "old"}
LAST_RENAME = "mv /etc/kubernetes/manifests/.etcd.yaml"
# The phase is killed just before each of these commands.
KILL_POINTS = [
    "systemctl stop kubelet",  # The new address is registered, and everything still runs.
    "kill -TERM",  # kubelet is stopped.
    "mv /etc/kubernetes/",  # Everything is stopped, and all files are old.
    LAST_RENAME,  # All files but etcd's manifest are new.
    "systemctl start kubelet",  # All files are new.
]


@pytest.fixture(scope="module")
def lab_change(cluster: LabCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LabChange]:
    """Provide a cluster just before the move of HOST. It is under load until the last kill."""
    with under_load(cluster, tmp_path_factory.mktemp("kills"), f"{HOST} move") as (change, load):
        yield change
    assert load.unanswered == []


def assert_state_after(lab_change: LabChange, verb: str) -> None:
    """Check that this host is in the state after a complete `move`, or after a complete undo."""
    side, other_side = SIDE_AFTER[verb], SIDE_AFTER[OPPOSITE_VERB[verb]]
    assert cluster_checks.files_with(lab_change.cluster, other_side, HOST) == []
    cluster_checks.assert_node_addresses(lab_change.cluster, side, HOST)
    cluster_checks.assert_no_staged_files(lab_change)


@pytest.mark.parametrize("command", KILL_POINTS)
def test_a_killed_move_and_a_killed_undo_can_be_resumed_or_reverted(lab_change: LabChange, command: str) -> None:
    for verb, next_verb in (("apply", "undo"), ("apply", "apply"), ("undo", "undo")):
        assert lab_change.run_and_kill(HOST, verb, "move", before=command).exit == 137
        assert "Next on " in lab_change.status(HOST)
        lab_change.run_checked(HOST, next_verb, "move")
        assert_state_after(lab_change, next_verb)


def test_a_move_can_be_applied_after_a_killed_undo(lab_change: LabChange) -> None:
    lab_change.apply(HOST, "move")
    assert lab_change.run_and_kill(HOST, "undo", "move", before=LAST_RENAME).exit == 137
    lab_change.apply(HOST, "move")
    assert_state_after(lab_change, "apply")
