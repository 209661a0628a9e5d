"""Failures of the power, kubelet or kube-apiserver during `move`, on a host of a real control plane."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_change import START, LabChange, under_load
from tests.support import cluster_checks
from tests.support.lab_cluster import ON_BOTH_VERSIONS

pytestmark = ON_BOTH_VERSIONS
HOST = "master2"
KUBELET_FLAGS = "/var/lib/kubelet/kubeadm-flags.env"


@pytest.fixture(scope="module")
def lab_change(cluster: LabCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LabChange]:
    """Provide a cluster just before the move of HOST. Each test returns it to that state and loses no write."""
    with under_load(cluster, tmp_path_factory.mktemp("failures"), f"{HOST} move") as (change, _):
        yield change


def undo_move_and_check(lab_change: LabChange) -> None:
    lab_change.undo(HOST, "move")
    cluster_checks.assert_leases_are_renewed(lab_change.cluster)
    cluster_checks.assert_node_addresses(lab_change.cluster, "old", HOST)
    assert cluster_checks.files_with(lab_change.cluster, "new", HOST) == []


def test_power_failure_while_kubelet_is_stopped(lab_change: LabChange) -> None:
    """The host boots with the old files. The member answers on its old address, and the step can be run again."""
    assert lab_change.run_and_kill(HOST, "apply", "move", before="kill -TERM").exit == 137
    assert "kubelet: not running" in lab_change.status(HOST)
    lab_change.cluster.reboot(HOST)
    lab_change.cluster.wait_healthy(120)
    lab_change.cluster.wait_ready([HOST])
    assert cluster_checks.files_with(lab_change.cluster, "new", HOST) == []
    lab_change.apply(HOST, "move")
    undo_move_and_check(lab_change)


def test_power_failure_after_all_renames(lab_change: LabChange) -> None:
    """The host boots with the new files. The repeated step finds the work done and runs the health checks."""
    assert lab_change.run_and_kill(HOST, "apply", "move", before=START).exit == 137
    lab_change.cluster.reboot(HOST)
    lab_change.cluster.wait_healthy(120)
    assert cluster_checks.files_with(lab_change.cluster, "old", HOST) == []
    lab_change.apply(HOST, "move")
    undo_move_and_check(lab_change)


def test_power_failure_between_renames(lab_change: LabChange) -> None:
    """Some files are old and some are new, but each is complete.

    With both addresses everything runs, and undo works.
    """
    # kubelet.conf is not suitable here: it may point to a load balancer, and is then not rewritten.
    rename = "mv /etc/kubernetes/.scheduler.conf.etcd-renumber"
    assert lab_change.run_and_kill(HOST, "apply", "move", before=rename).exit == 137
    assert cluster_checks.files_with(lab_change.cluster, "new", HOST)
    assert cluster_checks.files_with(lab_change.cluster, "old", HOST)
    lab_change.cluster.reboot(HOST)
    lab_change.cluster.wait_healthy(120)
    undo_move_and_check(lab_change)
    cluster_checks.assert_no_staged_files(lab_change)


def test_a_kubelet_that_cannot_start_is_found_while_etcd_runs(lab_change: LabChange) -> None:
    """An unknown flag makes kubelet exit at once. etcd has not been stopped and its peer URL is unchanged."""
    machine = lab_change[HOST]
    before = machine.read_text(KUBELET_FLAGS)
    machine.write_text(KUBELET_FLAGS, before.replace('="', '="--no-such-flag=yes '))
    try:
        result = lab_change.apply(HOST, "move", expect=5)
        assert "[kubelet-down]" in result.text
        assert lab_change.members(HOST)[HOST][1].startswith("https://192.168.100.")
    finally:
        current = machine.read_text(KUBELET_FLAGS)
        machine.write_text(KUBELET_FLAGS, current.replace("--no-such-flag=yes ", ""))
    assert cluster_checks.files_with(lab_change.cluster, "new", HOST) == []
    undo_move_and_check(lab_change)


def test_a_kubelet_unit_broken_since_the_last_reload_is_found_while_etcd_runs(lab_change: LabChange) -> None:
    machine, drop_in = lab_change[HOST], "/etc/systemd/system/kubelet.service.d/99-broken.conf"
    pid = machine.etcd_pid()
    machine.write_text(drop_in, "[Service]\nEnvironment=KUBELET_CONFIG_ARGS=--no-such-flag=yes\n")
    try:
        assert "[kubelet-down]" in lab_change.apply(HOST, "move", expect=5).text
        assert machine.etcd_pid() == pid
    finally:
        machine.path(drop_in).unlink()
    undo_move_and_check(lab_change)


def test_a_move_whose_api_server_cannot_start_can_be_undone(lab_change: LabChange) -> None:
    """One of its certificates is unreadable. The runbook exits with status 5 and names the undo, which works."""
    machine = lab_change[HOST]
    ca = "/etc/kubernetes/pki/front-proxy-ca.crt"
    original = machine.read_text(ca)
    machine.write_text(ca, "broken\n")
    try:
        result = lab_change.apply(HOST, "move", expect=5)
        assert "[api-not-ready]" in result.text and "Rollback" in result.text
        refused = lab_change.apply("master3", "move", expect=3)
        assert re.search(r"192.168.110.11.*\[api-not-ready\]", refused.text) and printed_commands(refused) == []
    finally:
        machine.write_text(ca, original)
    undo_move_and_check(lab_change)
    assert printed_commands(lab_change.undo(HOST, "move")) == []
