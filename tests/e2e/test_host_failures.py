"""Failures of the power, kubelet or kube-apiserver during `move`, on a host of a real control plane."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_change import START, LabChange, under_load
from tests.support import real_state as state
from tests.support.lab_cluster import ON_BOTH_VERSIONS

pytestmark = ON_BOTH_VERSIONS
HOST = "master2"
FLAGS = "/var/lib/kubelet/kubeadm-flags.env"


@pytest.fixture(scope="module")
def real(cluster: LabCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LabChange]:
    """Provide a cluster just before the move of HOST. Each test returns it to that state and loses no write."""
    with under_load(cluster, tmp_path_factory.mktemp("trouble"), f"{HOST} move") as (made, _):
        yield made


def goes_back(real: LabChange) -> None:
    real.undo(HOST, "move")
    state.leases_are_renewed(real.cluster)
    state.nodes_have(real.cluster, "old", HOST)
    assert state.files_with(real.cluster, "new", HOST) == []


def test_power_failure_while_kubelet_is_stopped(real: LabChange) -> None:
    """The host boots with the old files. The member answers on its old address, and the step can be run again."""
    assert real.killed(HOST, "apply", "move", before="kill -TERM").exit == 137
    assert "kubelet: not running" in real.status(HOST)
    real.cluster.reboot(HOST)
    real.cluster.wait_healthy(120)
    real.cluster.wait_ready([HOST])
    assert state.files_with(real.cluster, "new", HOST) == []
    real.apply(HOST, "move")
    goes_back(real)


def test_power_failure_after_all_renames(real: LabChange) -> None:
    """The host boots with the new files. The repeated step finds the work done and runs the health checks."""
    assert real.killed(HOST, "apply", "move", before=START).exit == 137
    real.cluster.reboot(HOST)
    real.cluster.wait_healthy(120)
    assert state.files_with(real.cluster, "old", HOST) == []
    real.apply(HOST, "move")
    goes_back(real)


def test_power_failure_between_renames(real: LabChange) -> None:
    """Some files are old and some are new, but each is complete.

    With both addresses everything runs, and undo works.
    """
    rename = "mv /etc/kubernetes/.scheduler.conf.etcd-renumber"  # that of kubelet may call a load balancer
    assert real.killed(HOST, "apply", "move", before=rename).exit == 137
    assert state.files_with(real.cluster, "new", HOST) and state.files_with(real.cluster, "old", HOST)
    real.cluster.reboot(HOST)
    real.cluster.wait_healthy(120)
    goes_back(real)
    state.no_draft_is_left(real)


def test_a_kubelet_that_cannot_start_is_found_while_etcd_runs(real: LabChange) -> None:
    """An unknown flag makes kubelet exit at once. etcd has not been stopped and its peer URL is unchanged."""
    machine = real[HOST]
    before = machine.read_text(FLAGS)
    machine.write_text(FLAGS, before.replace('="', '="--no-such-flag=yes '))
    try:
        ran = real.apply(HOST, "move", expect=5)
        assert "[kubelet-down]" in ran.text
        assert real.members(HOST)[HOST][1].startswith("https://192.168.100.")
    finally:
        now = machine.read_text(FLAGS)
        machine.write_text(FLAGS, now.replace("--no-such-flag=yes ", ""))
    assert state.files_with(real.cluster, "new", HOST) == []
    goes_back(real)


def test_a_kubelet_unit_broken_since_the_last_reload_is_found_while_etcd_runs(real: LabChange) -> None:
    machine, drop_in = real[HOST], "/etc/systemd/system/kubelet.service.d/99-broken.conf"
    pid = machine.etcd_pid()
    machine.write_text(drop_in, "[Service]\nEnvironment=KUBELET_CONFIG_ARGS=--no-such-flag=yes\n")
    try:
        assert "[kubelet-down]" in real.apply(HOST, "move", expect=5).text
        assert machine.etcd_pid() == pid
    finally:
        machine.path(drop_in).unlink()
    goes_back(real)


def test_a_move_whose_api_server_cannot_start_can_be_undone(real: LabChange) -> None:
    """One of its certificates is unreadable. The runbook exits with status 5 and names the undo, which works."""
    machine = real[HOST]
    ca = "/etc/kubernetes/pki/front-proxy-ca.crt"
    good = machine.read_text(ca)
    machine.write_text(ca, "broken\n")
    try:
        ran = real.apply(HOST, "move", expect=5)
        assert "[api-not-ready]" in ran.text and "Rollback" in ran.text
        refused = real.apply("master3", "move", expect=3)
        assert re.search(r"192.168.110.11.*\[api-not-ready\]", refused.text) and printed_commands(refused) == []
    finally:
        machine.write_text(ca, good)
    goes_back(real)
    assert printed_commands(real.undo(HOST, "move")) == []
