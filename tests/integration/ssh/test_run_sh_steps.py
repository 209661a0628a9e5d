"""Which steps run.sh runs, when it asks, and what it does with an exit status. The runbooks are fakes."""

from __future__ import annotations

import re
import subprocess
import time
from pathlib import Path

import pytest

from etcd_renumber.artifacts.lint import VALUES_END
from etcd_renumber.assets import template
from etcd_renumber.rehearsal.lab.process import start
from harness.scenario import hosts, make_scenario
from tests.support.fake_runbooks import FakeRunbooks, error_code, next_step, step_states
from tests.support.run_sh_fakes import NAMES, REFUSED, events
from tests.support.waiting import wait_for


def all_steps_open(three_hosts: FakeRunbooks) -> dict[int, str]:
    return {step.line: "open" for step in three_hosts.scenario.change.order}


def test_only_the_values_differ_between_changes(tmp_path: Path) -> None:
    rolling = make_scenario(tmp_path / "a", hosts(3))
    restore = make_scenario(tmp_path / "b", hosts(1), cluster="other", method="restore", workers=[{"name": "worker1"}])
    first, second = (
        re.sub(rf"(?s)# --- values: .*{VALUES_END}", "", (scenario.folder / "run.sh").read_text())
        for scenario in (rolling, restore)
    )
    assert first == second
    assert template("lib/core/progress.sh").partition("\n\n")[2] in first


def test_help_lists_the_options(three_hosts: FakeRunbooks) -> None:
    output = three_hosts.run("--help").text
    assert (
        output.startswith("run.sh -- ") and "--accept-outage" in output and "--confirm" in output and "#" not in output
    )


def test_without_a_verb_it_lists_the_steps_and_changes_nothing(three_hosts: FakeRunbooks) -> None:
    result = three_hosts.run()
    assert step_states(result) == all_steps_open(three_hosts) and next_step(result) == 1
    assert re.search(r"^ +1 +master1 +bash runbook.sh apply preflight ", result.text, re.M)
    assert [three_hosts.calls(name) for name in NAMES] == [[], [], []] and not three_hosts.state("master1").exists()
    assert not (three_hosts.scenario.folder / "evidence").exists()


@pytest.mark.parametrize("invocation", ["bash run.sh", "./run.sh", "CDPATH=/tmp:.. bash ../test/run.sh"])
def test_it_finds_its_folder_however_it_is_called(three_hosts: FakeRunbooks, invocation: str) -> None:
    command = ["bash", "-c", f"{invocation} apply --yes --to 1"]
    result = subprocess.run(
        command, cwd=three_hosts.scenario.folder, env=three_hosts.env, capture_output=True, text=True, check=False
    )
    assert (result.returncode, result.stderr) == (0, ""), result.stderr
    assert [event["event"] for event in events(three_hosts.scenario)] == ["begin", "end"]


def test_steps_are_selected_by_number_by_host_and_by_progress(three_hosts: FakeRunbooks) -> None:
    three_hosts.apply_through("master2", "preflight")
    assert [three_hosts.calls(name) for name in NAMES] == [["apply preflight"], ["apply preflight"], []]
    three_hosts.apply_through("master2", "prepare")
    assert three_hosts.calls("master1") == ["apply preflight", "apply prepare"]
    assert three_hosts.calls("master3") == ["apply preflight"]
    three_hosts.apply_through("master3", "prepare", "--only", "master3", "--from", "1")
    assert three_hosts.calls("master3") == ["apply preflight", "apply preflight", "apply prepare"]
    assert three_hosts.calls("master2") == ["apply preflight", "apply prepare"]
    before = events(three_hosts.scenario)
    three_hosts.apply_through("master3", "prepare")
    assert events(three_hosts.scenario) == before
    assert next_step(three_hosts.run()) == three_hosts.step("master1", "add")


@pytest.mark.parametrize(
    ("phase", "status", "next_name"), [("prepare", 3, "add"), ("prepare", 5, "prepare"), ("preflight", 1, "preflight")]
)
def test_a_failure_reopens_a_phase_unless_nothing_was_changed(
    three_hosts: FakeRunbooks, phase: str, status: int, next_name: str
) -> None:
    three_hosts.apply_through("master3", "prepare")
    three_hosts.set_phase("master1", phase, f"exit {status}")
    three_hosts.apply_only("master1", phase, "--wait", "1", expect=status)
    assert next_step(three_hosts.run()) == three_hosts.step("master1", next_name)


@pytest.mark.parametrize(("undone", "next_name"), [("move", "move"), ("prepare", "preflight")])
def test_an_undo_by_hand_reopens_its_step(three_hosts: FakeRunbooks, undone: str, next_name: str) -> None:
    for name in NAMES:
        three_hosts.add_new(name)
    three_hosts.apply_through("master1", "move")
    three_hosts.lab["master1"].run_or_fail(["bash", f"{three_hosts.scenario.state}/folder/runbook.sh", "undo", undone])
    assert next_step(three_hosts.run()) == three_hosts.step("master1", next_name)


@pytest.mark.parametrize("three_hosts", [{"objects": "kubeadm"}], indirect=True, ids=["cluster"])
def test_a_phase_can_appear_twice(three_hosts: FakeRunbooks) -> None:
    for name in NAMES:
        three_hosts.add_new(name)
        three_hosts.remove_old(name)
    second = three_hosts.step("master1", "cluster", 1)
    three_hosts.run("apply", "--yes", "--to", str(second - 1))
    assert next_step(three_hosts.run()) == second
    three_hosts.run("apply", "--yes", "--to", str(second))
    assert three_hosts.calls("master1").count("apply cluster") == 2
    assert next_step(three_hosts.run()) == second + 1


def test_with_step_it_asks_before_every_step_and_accepts_only_y(three_hosts: FakeRunbooks) -> None:
    result = three_hosts.run("apply", "--step", stdin="y\ny\nwhat\ny\n", expect=3)
    assert [three_hosts.calls(name) for name in NAMES] == [["apply preflight"], ["apply preflight"], []]
    assert (
        error_code(result) == "stopped"
        and f"/run.sh apply --from {three_hosts.step('master3', 'preflight')}" in result.text
    )
    recorded = [(event["line"], event["event"]) for event in events(three_hosts.scenario)]
    assert recorded == [(1, "begin"), (1, "end"), (2, "begin"), (2, "end")]
    assert error_code(three_hosts.run("apply", expect=3)) == "stopped" and three_hosts.calls("master3") == []


def test_a_step_that_is_not_ready_is_retried_and_its_reason_is_not_repeated(three_hosts: FakeRunbooks) -> None:
    three_hosts.set_phase("master2", "preflight.1", "echo first; " + REFUSED.format(3))
    three_hosts.set_phase("master2", "preflight.2", "echo second; " + REFUSED.format(3))
    three_hosts.set_phase("master2", "preflight.3", "echo third; echo '    # a command'")
    output = three_hosts.apply_through("master3", "preflight", "--verbose").text
    assert three_hosts.calls("master2") == ["apply preflight"] * 3
    shown = re.findall(r"\| (first|second|third|    # a command)$", output, re.M)
    assert shown == ["first", "third", "    # a command"]
    assert len(re.findall(r"\| (?!runbook\.sh: ).*\[no-space\]", output)) == 1


@pytest.mark.parametrize("status", [1, 3, 4, 5])
def test_it_exits_with_the_status_and_the_code_of_the_runbook(three_hosts: FakeRunbooks, status: int) -> None:
    three_hosts.set_phase("master1", "prepare", 'echo "    # something"; ' + REFUSED.format(status))
    result = three_hosts.apply_through("master3", "prepare", "--wait", "1", expect=status)
    step = three_hosts.step("master1", "prepare")
    assert error_code(result) == "no-space"
    assert re.search(rf"^run.sh: .*\b{step}\b.*master1.*no disk", result.text, re.M)
    assert f"/run.sh apply --from {step}" in result.text and f"in {three_hosts.scenario.state}/folder" in result.text
    assert status == 3 or three_hosts.calls("master1").count("apply prepare") == 1, "only exit status 3 is retried"
    assert three_hosts.calls("master2") == ["apply preflight"]
    assert events(three_hosts.scenario)[-1]["exit"] == status
    evidence = three_hosts.scenario.folder / "evidence" / three_hosts.scenario.change.digest / "master1"
    exit_file = max((evidence / "output").glob("*-apply-prepare.exit"))
    assert exit_file.read_text() == f"{status}\n" and "no disk" in exit_file.with_suffix(".err").read_text()
    assert (evidence / "journal.jsonl").is_file()


def test_the_command_to_continue_keeps_the_options(three_hosts: FakeRunbooks) -> None:
    three_hosts.set_phase("master1", "preflight", REFUSED.format(1))
    result = three_hosts.run("apply", "--yes", "--without", "master3", "--accept-outage", expect=1)
    assert "/run.sh apply --from 1 --yes --without master3 --accept-outage" in result.text


def test_an_unreachable_host_stops_it_before_the_first_step(three_hosts: FakeRunbooks) -> None:
    three_hosts.remove_old("master2")
    result = three_hosts.run("apply", "--yes", expect=255)
    assert error_code(result) == "unreachable" and re.search(r"^run.sh: .*master2", result.text, re.M)
    assert "192.168.100.11: no host has 192.168.100.11" in result.text
    assert [three_hosts.calls(name) for name in NAMES] == [[], [], []]
    assert step_states(three_hosts.run()) == all_steps_open(three_hosts)
    assert error_code(three_hosts.run("status", expect=255)) == "unreachable"


def test_a_member_that_is_left_out_is_not_contacted(three_hosts: FakeRunbooks) -> None:
    for name in NAMES:
        three_hosts.remove_old(name)
    for name in NAMES[:2]:
        three_hosts.add_new(name)
    three_hosts.run("apply", "--yes", "--without", "master3", "--accept-outage")
    assert "apply move --without master3 --accept-outage" in three_hosts.calls("master1")
    expected = {step.line: "done" for step in three_hosts.scenario.change.order if step.host != "master3"}
    assert step_states(three_hosts.run("--without", "master3")) == expected


@pytest.mark.parametrize("three_hosts", [{"objects": "kubeadm"}], indirect=True, ids=["cluster"])
def test_the_next_member_takes_over_the_steps_of_the_first_member(three_hosts: FakeRunbooks) -> None:
    for name in NAMES:
        three_hosts.remove_old(name)
    for name in NAMES[1:]:
        three_hosts.add_new(name)
    three_hosts.run("apply", "--yes", "--without", "master1")
    phases = {name: [call.split()[1] for call in three_hosts.calls(name)] for name in NAMES}
    assert phases["master1"] == [] and not {"check-balancers", "cluster"} & {*phases["master3"]}
    assert (phases["master2"].count("check-balancers"), phases["master2"].count("cluster")) == (1, 2)
    assert {*step_states(three_hosts.run("--without", "master1")).values()} == {"done"}


def test_it_prints_each_address_change_and_waits_for_it(three_hosts: FakeRunbooks) -> None:
    three_hosts.apply_through("master3", "prepare")
    three_hosts.set_phase("master1", "move.2", REFUSED.format(1))
    running = three_hosts.start("apply", "--yes", "--to", str(three_hosts.step("master1", "release")))
    for name in NAMES:
        wait_for(lambda: re.search(f"{name} +. NOW: add ", running.text) is not None, running.text)  # noqa: B023
        three_hosts.add_new(name)
    wait_for(lambda: "NOW: remove 192.168.100.10" in running.text, running.text)
    assert three_hosts.calls("master1")[-2:] == ["verify move"] * 2, "verify is repeated until it passes"
    time.sleep(1)
    assert "apply release" not in three_hosts.calls("master1")
    three_hosts.remove_old("master1")
    assert running.wait(30).exit == 0, running.text
    result = three_hosts.apply_through("master2", "remove", "--wait", "2", expect=3)
    assert error_code(result) == "address-not-changed" and "remove 192.168.100.11" in result.text


@pytest.mark.parametrize(
    "three_hosts", [{"addresses": "replace", "address_command": "false"}], indirect=True, ids=["hook"]
)
def test_an_address_is_replaced_only_after_etcd_has_stopped(three_hosts: FakeRunbooks) -> None:
    result = three_hosts.apply_only("master1", "replace", "--confirm", "check-balancers", expect=3)
    assert error_code(result) == "etcd-not-stopped"
    assert error_code(three_hosts.apply_through("master1", "replace", expect=1)) == "address-command-failed"


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        ("do", "usage"),
        ("undo", "undo-not-supported"),
        ("apply --force", "usage"),
        ("apply --allow-reference hosts", "usage"),
        ("apply --from one", "usage"),
        ("apply --to hold", "usage"),
        ("apply --yes --step", "usage"),
        ("apply --to", "usage"),
        ("apply --snapshot master1:/root/mine.db", "usage"),
        ("apply --only master9", "unknown-host"),
        ("apply --without", "unknown-host"),
        ("apply --confirm", "not-a-manual-step"),
        ("apply --confirm 999", "not-a-manual-step"),
        ("apply --confirm move", "not-a-manual-step"),
    ],
)
def test_wrong_usage_exits_with_status_2(tmp_path: Path, arguments: str, code: str) -> None:
    script = make_scenario(tmp_path, hosts(1)).folder / "run.sh"
    command = ["env", "ETCD_RENUMBER_SSH=false", "bash", str(script), *arguments.split()]
    assert error_code(result := start(command).wait(30)) == code and result.exit == 2
