"""A phase or an undo that gets SIGKILL between any two commands reaches the same state when it is run again."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.kills import kill_at_every_command
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.retries import apply_with_retries

COMPARED_FOLDERS = ("etc/kubernetes", "var/lib/kubelet")
# Each phase must be killed at least this often. With fewer kills, the test has missed some of its commands.
MIN_KILLS = {
    "apply prepare": 15,
    "undo prepare": 10,
    "apply move": 25,
    "undo move": 25,
    "apply release": 0,
    "apply finish": 1,
}


def files_of(simulation: SimulatedChange, host: str) -> dict[str, bytes]:
    """Return every file of kubelet and the control plane, including staged files."""
    root = simulation[host].path("/")
    return {
        str(path.relative_to(root)): path.read_bytes()
        for folder in COMPARED_FOLDERS
        for path in (root / folder).rglob("*")
        if path.is_file()
    }


def assert_resumes_after_kills(simulation: SimulatedChange, verb: str, phase: str) -> None:
    """Kill a phase on master1 at every command until it completes. A further run must have nothing to do."""
    kills, _ = kill_at_every_command(simulation, "master1", verb, phase)
    min_kills = MIN_KILLS[f"{verb} {phase}"]
    assert kills >= min_kills, f"{verb} {phase} was killed {kills} times"
    assert printed_commands(simulation.runbook("master1", verb, phase)) == [], "a completed phase ran commands again"


@pytest.mark.slow
def test_each_phase_reaches_the_same_state_after_a_kill_at_every_command(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.run_plan(until="master1 prepare")
        before = files_of(simulation, "master1")
        assert_resumes_after_kills(simulation, "apply", "prepare")
        assert_resumes_after_kills(simulation, "undo", "prepare")
        assert files_of(simulation, "master1") == before
        with simulation.writer() as writer:
            simulation.prepare_all()
            prepared = files_of(simulation, "master1")
            assert_resumes_after_kills(simulation, "apply", "move")
            assert simulation.members("master1")["master1"][1] == simulation.urls("new")["master1"][0]
            assert_resumes_after_kills(simulation, "undo", "move")
            assert files_of(simulation, "master1") == prepared
            assert {name: row[1:] for name, row in simulation.members("master1").items()} == simulation.urls("old")
            simulation.run_plan(start="master1 move", until="master1 release")
            assert_resumes_after_kills(simulation, "apply", "release")
            simulation.run_plan(start="master2 move", until="master1 finish")
            assert_resumes_after_kills(simulation, "apply", "finish")
        assert writer.lost() == []
        assert {name: row[1:] for name, row in simulation.members("master1").items()} == simulation.urls("new")


@pytest.mark.parametrize("verb", ["apply", pytest.param("undo", marks=pytest.mark.slow)])
def test_no_unused_staged_file_is_left_behind(tmp_path: Path, verb: str) -> None:
    """The kill comes when all files are staged and none is installed. A staged kubeconfig contains a private key."""
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.prepare_all()
        before = files_of(simulation, "master1")
        assert simulation.run_and_kill("master1", "move", before="systemctl stop kubelet").exit == 137
        assert "etc/kubernetes/.admin.conf.etcd-renumber" in files_of(simulation, "master1")
        simulation.runbook("master1", verb, "move")
        after = files_of(simulation, "master1")
        assert sorted(after) == sorted(before) and (after == before) is (verb == "undo")


def test_undo_restores_all_files_after_a_partial_install_and_a_reboot(tmp_path: Path) -> None:
    """kubelet has started the old etcd again, while the kubeconfigs and the API server's manifest are new."""
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.prepare_all()
        before = files_of(simulation, "master1")
        assert simulation.run_and_kill("master1", "move", before="mv /etc/kubernetes/manifests/.etcd.yaml").exit == 137
        simulation["master1"].start_kubelet(at_once=True)
        simulation.lab.wait_healthy(60)
        simulation.undo("master1", "move")
        assert files_of(simulation, "master1") == before


@pytest.mark.slow
def test_a_member_stays_on_its_old_address_if_another_fails_during_its_move(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.prepare_all()
        for registered_side in ("old", "new"):
            running = simulation.start("master1", "apply", "move")
            simulation["master1"].wait_for(
                lambda move=running: "# systemctl stop kubelet" in move.text, 60, "kubelet is stopped"
            )
            simulation["master3"].stop_kubelet()
            simulation["master3"].kill_etcd()
            result = running.wait(120)
            assert result.exit == 5 and "[rolled-back]" in result.text, result.text
            simulation["master3"].start_kubelet(at_once=True)
            simulation.lab.wait_healthy(60)
            assert simulation.members("master2")["master1"][1:] == simulation.urls(registered_side)["master1"]
            apply_with_retries(simulation, "master1", "move")
            # Put an old file back, so that the same step must replace it again.
            text = simulation["master1"].read_text("/etc/kubernetes/scheduler.conf")
            simulation["master1"].write_text(
                "/etc/kubernetes/scheduler.conf", text.replace("192.168.110.10", "192.168.100.10"), 0o600
            )


@pytest.mark.slow
def test_a_move_whose_etcd_never_starts_can_be_undone_in_a_cluster_of_two(tmp_path: Path) -> None:
    """After `member update`, there is no quorum while this etcd is down.

    The undo starts it on the old address first, and then reverts the update.
    """
    scenario = make_scenario(tmp_path, hosts(2), ca_pem())
    with SimulatedChange(scenario, "3.4") as simulation:
        simulation.prepare_all()
        assert simulation.run_and_kill("master1", "move", before="systemctl start kubelet").exit == 137
        assert simulation["master1"].etcd_pid() == 0
        assert "etcd: not running" in simulation.status("master1")
        assert "[no-quorum]" in simulation.status("master2")
        simulation.undo("master1", "move")
        assert {name: row[1:] for name, row in simulation.members("master2").items()} == simulation.urls("old")
