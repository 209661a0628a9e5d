"""Whole changes with run.sh from a jump host, through a real sshd on every host, as root and as a user with sudo."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

from etcd_renumber.model.problem import Problem
from etcd_renumber.reports.change_report import render_change_report
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.fake_runbooks import error_code, step_states
from tests.support.ssh import ADMIN, AS_ROOT, HOOK, HOOK_TEXT, OUT, JumpHost, changing_addresses, jump_host

pytestmark = AS_ROOT


def apply_all(j: JumpHost, *words: str) -> str:
    """Run all steps with --yes. Without an address_command, a simulated operator changes the addresses."""
    running = j.start("apply", "--yes", "--wait", "180", *words)
    with changing_addresses(j.simulation, running):
        ran = running.wait(600)
    assert ran.exit == 0, ran.text
    return ran.text


def evidence_is_there(j: JumpHost) -> None:
    digest = j.simulation.scenario.change.digest
    for member in j.simulation.scenario.members:
        folder = j.host.path(f"{OUT}/evidence/{digest}/{member.name}")
        assert (folder / "journal.jsonl").stat().st_size > 0
        outputs = sorted(p.name for p in (folder / "output").glob("*.out"))
        assert re.fullmatch(rf"[0-9]{{17}}-apply-{j.simulation.scenario.change.order[0].phase}\.out", outputs[0])
        for path in (folder / "output").glob("*.out"):
            there = j.simulation[member.name].path(f"{j.simulation.scenario.state}/output/{path.name}")
            assert there.read_bytes() == path.read_bytes()


def report(j: JumpHost) -> tuple[str, list[Problem]]:
    """Return the result of `etcd-renumber report` for the evidence on the jump host."""
    shutil.copytree(j.host.path(f"{OUT}/evidence"), j.simulation.scenario.folder / "evidence", dirs_exist_ok=True)
    return render_change_report(j.simulation.scenario.folder)


def assert_complete(j: JumpHost, rig: SimulatedChange) -> None:
    """Check that only new addresses are in use, that all steps are done, and that repeating them changes nothing."""
    for member in rig.scenario.members:
        assert {n: m[1:] for n, m in rig.members(member.name).items()} == rig.urls("new")
        assert rig[member.name].path(f"{j.simulation.scenario.state}/folder").stat().st_mode & 0o777 == 0o700
    assert rig.old_connections() == []
    evidence_is_there(j)
    text, problems = report(j)
    assert [p.fact for p in problems if p.severity != "note"] == [], text
    assert step_states(j.run()) == {step.line: "done" for step in rig.scenario.change.order}
    events = j.host.path(f"{OUT}/evidence/{rig.scenario.change.digest}/run.jsonl")
    before = events.read_text()
    j.run("apply", "--yes")
    assert events.read_text() == before
    if j.user == "root":
        again = j.run("apply", "--yes", "--from", "1")
        assert re.findall(r"^\S+ +\|     # .*", again.text, re.M) == [], again.text


@pytest.mark.slow
def test_rolling_as_root_with_manual_address_changes(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(3), ca_pem())
    with jump_host(made, "3.5", tmp_path / "keys", wide_certificates=True) as j:
        assert step_states(j.run()) == {step.line: "open" for step in made.change.order}
        with j.simulation.writer() as writer:
            text = apply_all(j)
        assert "answers on 192.168.100.10" in text
        table = j.run("status").text
        assert len(re.findall(r"^master1 +\|   master[123] +new +yes", table, re.M)) == 3, table
        assert table.count("Nothing is left to do on master") == 3, table
        assert_complete(j, j.simulation)
        assert len(writer.acked) > 200 and writer.lost() == []


@pytest.mark.slow
@pytest.mark.parametrize(("addresses", "bits"), [("both", 24), ("replace", 16)])
def test_rolling_by_sudo_with_a_hook_that_changes_the_addresses(tmp_path: Path, addresses: str, bits: int) -> None:
    made = make_scenario(tmp_path, hosts(3), ca_pem(), addresses=addresses, address_command=HOOK)
    with jump_host(made, "3.4", tmp_path / "keys", ADMIN, wide_certificates=True, bits=bits) as j:
        j.host.write_text(HOOK, HOOK_TEXT.replace("/BITS", f"/{bits}"), 0o755)
        if addresses == "replace":
            line = next(n.line for n in made.change.order if n.action == "replace")
            ran = j.run("apply", "--yes", "--from", str(line), "--confirm", "check-balancers", expect=3)
            assert error_code(ran) == "etcd-not-stopped"
        apply_all(j)
        asked = j.host.read_text("/root/hook.calls").splitlines()
        if addresses == "both":
            assert asked[:4] == [
                *(f"master{n} add 192.168.100.{9 + n} 192.168.110.{9 + n}" for n in (1, 2, 3)),
                "master1 remove 192.168.100.10 192.168.110.10",
            ]
        else:
            assert asked == [f"master{n} replace 192.168.100.{9 + n} 192.168.110.{9 + n}" for n in (1, 2, 3)]
        assert_complete(j, j.simulation)


@pytest.mark.slow
@pytest.mark.parametrize("user", ["root", ADMIN])
def test_bridge_after_every_address_has_changed(tmp_path: Path, user: str) -> None:
    made = make_scenario(tmp_path, hosts(3), ca_pem(), version="3.5", method="bridge")
    with jump_host(made, "3.5", tmp_path / "keys", user, wide_certificates=True) as j:
        with j.simulation.writer() as writer:
            j.simulation.crash_all()
            text = apply_all(j)
        assert "answers on 192.168.110.10" in text
        assert_complete(j, j.simulation)
        assert writer.lost() == []


@pytest.mark.slow
@pytest.mark.parametrize("user", ["root", ADMIN])
def test_restore_copies_the_snapshot_from_its_source(tmp_path: Path, user: str) -> None:
    made = make_scenario(tmp_path, hosts(3), ca_pem(), version="3.5", method="restore")
    with jump_host(made, "3.5", tmp_path / "keys", user, wide_certificates=True) as j:
        before = j.simulation.ids("master1")
        with j.simulation.writer() as writer:
            writer.wait_for(60)
        text = apply_all(j)
        copies = [j.simulation[m.name].path(f"{made.state}/snapshot.db") for m in made.members]
        assert len({copy.read_bytes() for copy in copies}) == 1
        assert {(copy.stat().st_uid, copy.stat().st_mode & 0o777) for copy in copies} == {(0, 0o600)}
        assert text.count("Copying the database of") == 2 and writer.lost() == []
        assert_complete(j, j.simulation)
        assert not set(j.simulation.ids("master1").values()) & set(before.values())
