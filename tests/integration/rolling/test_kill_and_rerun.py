"""A phase or an undo that gets SIGKILL between any two commands reaches the same state when it is run again."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.kills import kill_at_every_command
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.retries import apply_with_retries

KEPT = ("etc/kubernetes", "var/lib/kubelet")
# What a phase has at least: each phase is killed that often, or the test does not test it.
LEAST = {
    "apply prepare": 15,
    "undo prepare": 10,
    "apply move": 25,
    "undo move": 25,
    "apply release": 0,
    "apply finish": 1,
}


def files(rig: SimulatedChange, host: str) -> dict[str, bytes]:
    """Return every file of kubelet and the control plane, including staged files."""
    root = rig[host].path("/")
    return {str(p.relative_to(root)): p.read_bytes() for top in KEPT for p in (root / top).rglob("*") if p.is_file()}


def killed(rig: SimulatedChange, verb: str, phase: str) -> None:
    times, _ = kill_at_every_command(rig, "master1", verb, phase)
    least = (
        0 if len(rig.scenario.members) == 1 and phase == "finish" else LEAST[f"{verb} {phase}"]
    )  # alone it has no routes
    assert times >= least, f"{verb} {phase} was killed {times} times"
    assert printed_commands(rig.runbook("master1", verb, phase)) == [], "once more it has nothing to do"


@pytest.mark.slow
@pytest.mark.parametrize(("version", "count"), [("3.4", 1), ("3.5", 3), ("3.3", 2)])
def test_each_phase_reaches_the_same_state_after_a_kill_at_every_command(
    tmp_path: Path, version: str, count: int
) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(count), ca_pem()), version) as rig:
        rig.run_plan(until="master1 prepare")
        before = files(rig, "master1")
        killed(rig, "apply", "prepare")
        killed(rig, "undo", "prepare")
        assert files(rig, "master1") == before
        with rig.writer() as writer:
            rig.prepare_all()
            prepared = files(rig, "master1")
            killed(rig, "apply", "move")
            assert rig.members("master1")["master1"][1] == rig.urls("new")["master1"][0]
            killed(rig, "undo", "move")
            assert files(rig, "master1") == prepared
            assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("old")
            rig.run_plan(start="master1 move", until="master1 release")
            killed(rig, "apply", "release")
            rig.run_plan(start="master2 move" if count > 1 else "master1 finish", until="master1 finish")
            killed(rig, "apply", "finish")
        assert writer.lost() == []
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")


@pytest.mark.parametrize("way_on", ["apply", "undo"])
def test_no_unused_staged_file_is_left_behind(tmp_path: Path, way_on: str) -> None:
    """The kill comes when all files are staged and none is installed. A staged kubeconfig contains a private key."""
    with SimulatedChange(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.prepare_all()
        before = files(rig, "master1")
        assert rig.run_and_kill("master1", "move", before="systemctl stop kubelet").exit == 137
        assert "etc/kubernetes/.admin.conf.etcd-renumber" in files(rig, "master1")
        rig.runbook("master1", way_on, "move")
        now = files(rig, "master1")
        assert sorted(now) == sorted(before) and (now == before) is (way_on == "undo")


def test_undo_restores_all_files_after_a_partial_install_and_a_reboot(tmp_path: Path) -> None:
    """kubelet has started the old etcd again, while the kubeconfigs and the API server's manifest are new."""
    with SimulatedChange(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.prepare_all()
        before = files(rig, "master1")
        assert rig.run_and_kill("master1", "move", before="mv /etc/kubernetes/manifests/.etcd.yaml").exit == 137
        rig["master1"].start_kubelet(at_once=True)
        rig.lab.wait_healthy(60)
        rig.undo("master1", "move")
        assert files(rig, "master1") == before


@pytest.mark.slow
def test_a_member_stays_on_its_old_address_if_another_fails_during_its_move(tmp_path: Path) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.prepare_all()
        for recorded in ("old", "new"):
            running = rig.start("master1", "apply", "move")
            rig["master1"].wait_for(lambda now=running: "# systemctl stop kubelet" in now.text, 60, "it stops kubelet")
            rig["master3"].stop_kubelet()
            rig["master3"].kill_etcd()
            ran = running.wait(120)
            assert ran.exit == 5 and "[rolled-back]" in ran.text, ran.text
            rig["master3"].start_kubelet(at_once=True)
            rig.lab.wait_healthy(60)
            assert rig.members("master2")["master1"][1:] == rig.urls(recorded)["master1"]
            apply_with_retries(rig, "master1", "move")
            # Somebody puts an old file back: the same line exchanges it once more.
            text = rig["master1"].read_text("/etc/kubernetes/scheduler.conf")
            rig["master1"].write_text(
                "/etc/kubernetes/scheduler.conf", text.replace("192.168.110.10", "192.168.100.10"), 0o600
            )


@pytest.mark.slow
def test_a_move_whose_etcd_never_starts_can_be_undone_in_a_cluster_of_two(tmp_path: Path) -> None:
    """After `member update`, there is no quorum while this etcd is down.

    The undo starts it on the old address first, and then reverts the update.
    """
    with SimulatedChange(make_scenario(tmp_path, hosts(2), ca_pem()), "3.4") as rig:
        rig.prepare_all()
        assert rig.run_and_kill("master1", "move", before="systemctl start kubelet").exit == 137
        assert rig["master1"].etcd_pid() == 0
        assert "etcd: not running" in rig.status("master1")
        assert "[no-quorum]" in rig.status("master2")
        rig.undo("master1", "move")
        assert {n: m[1:] for n, m in rig.members("master2").items()} == rig.urls("old")
