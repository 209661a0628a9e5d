"""Whole changes with run.sh from a jump host, through a real sshd on every host, as root and as a user with sudo."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

from etcd_renumber.model.problem import Problem
from etcd_renumber.reports.change_report import render_change_report
from harness.scenario import hosts, make_scenario
from harness.simulated_change import ca_pem
from tests.support.fake_runbooks import error_code, step_states
from tests.support.ssh import ADMIN, AS_ROOT, HOOK, HOOK_TEXT, OUT, JumpHost, changing_addresses, jump_host

pytestmark = AS_ROOT


def apply_all(jump: JumpHost, *arguments: str) -> str:
    """Run all steps with --yes. Without an address_command, a simulated operator changes the addresses."""
    running = jump.start("apply", "--yes", "--wait", "180", *arguments)
    with changing_addresses(jump.simulation, running):
        result = running.wait(600)
    assert result.exit == 0, result.text
    return result.text


def assert_evidence_is_collected(jump: JumpHost) -> None:
    digest = jump.simulation.scenario.change.digest
    for member in jump.simulation.scenario.members:
        folder = jump.host.path(f"{OUT}/evidence/{digest}/{member.name}")
        assert (folder / "journal.jsonl").stat().st_size > 0
        outputs = sorted(p.name for p in (folder / "output").glob("*.out"))
        assert re.fullmatch(rf"[0-9]{{17}}-apply-{jump.simulation.scenario.change.order[0].phase}\.out", outputs[0])
        for path in (folder / "output").glob("*.out"):
            original = jump.simulation[member.name].path(f"{jump.simulation.scenario.state}/output/{path.name}")
            assert original.read_bytes() == path.read_bytes()


def report_of(jump: JumpHost) -> tuple[dict[str, str], list[Problem]]:
    """Return the result of `etcd-renumber report` for the evidence on the jump host."""
    shutil.copytree(jump.host.path(f"{OUT}/evidence"), jump.simulation.scenario.folder / "evidence", dirs_exist_ok=True)
    return render_change_report(jump.simulation.scenario.folder)


def assert_complete(jump: JumpHost) -> None:
    """Check that only new addresses are in use, that all steps are done, and that repeating them changes nothing."""
    simulation = jump.simulation
    for member in simulation.scenario.members:
        assert {name: row[1:] for name, row in simulation.members(member.name).items()} == simulation.urls("new")
        assert simulation[member.name].path(f"{simulation.scenario.state}/folder").stat().st_mode & 0o777 == 0o700
    assert simulation.old_connections() == []
    assert_evidence_is_collected(jump)
    files, problems = report_of(jump)
    assert [p.fact for p in problems if p.severity != "note"] == [], files
    assert step_states(jump.run()) == {step.line: "done" for step in simulation.scenario.change.order}
    events = jump.host.path(f"{OUT}/evidence/{simulation.scenario.change.digest}/run.jsonl")
    before = events.read_text()
    jump.run("apply", "--yes")
    assert events.read_text() == before
    if jump.user == "root":
        rerun = jump.run("apply", "--yes", "--from", "1")
        assert re.findall(r"^\S+ +\|     # .*", rerun.text, re.M) == [], rerun.text


@pytest.mark.slow
def test_rolling_by_sudo_with_a_hook_that_replaces_the_addresses(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), addresses="replace", address_command=HOOK)
    with jump_host(scenario, "3.4", tmp_path / "keys", ADMIN, wide_certificates=True, bits=16) as jump:
        jump.host.write_text(HOOK, HOOK_TEXT.replace("/BITS", "/16"), 0o755)
        replace_step = next(step.line for step in scenario.change.order if step.action == "replace")
        result = jump.run("apply", "--yes", "--from", str(replace_step), "--confirm", "check-balancers", expect=3)
        assert error_code(result) == "etcd-not-stopped"
        apply_all(jump)
        hook_calls = jump.host.read_text("/root/hook.calls").splitlines()
        assert hook_calls == [f"master{n} replace 192.168.100.{9 + n} 192.168.110.{9 + n}" for n in (1, 2, 3)]
        assert_complete(jump)


@pytest.mark.slow
@pytest.mark.parametrize("user", ["root"])
def test_bridge_after_every_address_has_changed(tmp_path: Path, user: str) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), version="3.5", method="bridge")
    with jump_host(scenario, "3.5", tmp_path / "keys", user, wide_certificates=True) as jump:
        with jump.simulation.writer() as writer:
            jump.simulation.crash_all()
            output = apply_all(jump)
        assert "answers on 192.168.110.10" in output
        assert_complete(jump)
        assert writer.lost() == []


@pytest.mark.slow
@pytest.mark.parametrize("user", [ADMIN])
def test_restore_copies_the_snapshot_from_its_source(tmp_path: Path, user: str) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), version="3.5", method="restore")
    with jump_host(scenario, "3.5", tmp_path / "keys", user, wide_certificates=True) as jump:
        before = jump.simulation.ids("master1")
        with jump.simulation.writer() as writer:
            writer.wait_for(60)
        output = apply_all(jump)
        copies = [jump.simulation[member.name].path(f"{scenario.state}/snapshot.db") for member in scenario.members]
        assert len({copy.read_bytes() for copy in copies}) == 1
        assert {(copy.stat().st_uid, copy.stat().st_mode & 0o777) for copy in copies} == {(0, 0o600)}
        assert output.count("Copying the database of") == 2 and writer.lost() == []
        assert_complete(jump)
        assert not set(jump.simulation.ids("master1").values()) & set(before.values())
