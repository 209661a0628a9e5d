"""run.sh waits at every manual step. Skipping one can leave the pods of a moved host unreachable."""

from __future__ import annotations

import re

import pytest

from tests.support.fake_runbooks import FakeRunbooks, error_code, next_step, only_step
from tests.support.run_sh_fakes import CANNOT_CHECK, NAMES, NOT_DONE, events
from tests.support.waiting import wait_for


@pytest.fixture
def moved_hosts(three_hosts: FakeRunbooks) -> FakeRunbooks:
    """Provide three hosts on which every address step is done."""
    for name in NAMES:
        three_hosts.add_new(name)
        three_hosts.remove_old(name)
    return three_hosts


def steps_with_event(runbooks: FakeRunbooks, event: str) -> list[object]:
    return [entry["line"] for entry in events(runbooks.scenario) if entry["event"] == event]


def test_the_next_host_does_not_move_until_the_network_plugin_has_restarted(moved_hosts: FakeRunbooks) -> None:
    moved_hosts.set_phase("master1", "check-network", NOT_DONE)
    running = moved_hosts.start("apply", "--yes", "--verbose", "--to", str(moved_hosts.step("master2", "move")))
    wait_for(lambda: moved_hosts.calls("master1").count("apply check-network") >= 3, "the check is repeated")
    assert "apply move" not in moved_hosts.calls("master2")
    assert len(re.findall(r"^master1 +\| NOW: .*check-network", running.text, re.M)) == 1
    assert "restart flannel" in running.text.partition("NOW: ")[2]

    moved_hosts.lab["master1"].write_text("/run/done", "")
    result = running.wait(60)
    assert result.exit == 0, result.text
    assert "apply move" in moved_hosts.calls("master2") and "| all is well" in result.text


def test_a_confirmation_does_not_replace_a_check_that_fails(moved_hosts: FakeRunbooks) -> None:
    moved_hosts.set_phase("master1", "check-balancers", NOT_DONE)
    result = moved_hosts.run("apply", "--yes", "--wait", "1", "--confirm", "check-balancers", expect=3)
    assert error_code(result) == "manual-step-not-done"
    assert {*moved_hosts.calls("master1")} == {"apply preflight", "apply prepare", "apply check-balancers"}
    assert next_step(moved_hosts.run()) == moved_hosts.step("master1", "check-balancers")


@pytest.mark.parametrize("confirm_by", ["number", "name"])
def test_yes_does_not_confirm_a_step_but_confirm_does(moved_hosts: FakeRunbooks, confirm_by: str) -> None:
    step = moved_hosts.step("master1", "check-balancers")
    moved_hosts.set_phase("master1", "check-balancers", CANNOT_CHECK)
    result = moved_hosts.run("apply", "--yes", "--confirm", "check-network", stdin="y\n", expect=3)
    assert error_code(result) == "confirmation-required" and f"--confirm {step}" in result.text
    assert "add the backends" in result.text.partition("NOW: ")[2] and "apply move" not in moved_hosts.calls("master1")
    assert steps_with_event(moved_hosts, "confirmed") == []

    value = str(step) if confirm_by == "number" else "check-balancers"
    moved_hosts.apply_through("master1", "move", "--confirm", value, "--confirm", "check-network")
    assert moved_hosts.calls("master1")[-2:] == ["apply check-balancers --confirm", "apply move"]
    assert steps_with_event(moved_hosts, "confirmed") == [step]


def test_a_phase_that_is_not_manual_can_be_confirmed_by_its_number(moved_hosts: FakeRunbooks) -> None:
    step = moved_hosts.step("master1", "preflight")
    moved_hosts.set_phase("master1", "preflight", CANNOT_CHECK)
    result = moved_hosts.run("apply", "--yes", *only_step(step), expect=3)
    assert error_code(result) == "confirmation-required" and f"--confirm {step}" in result.text
    moved_hosts.run("apply", "--yes", *only_step(step), "--confirm", str(step))
    assert moved_hosts.calls("master1") == ["apply preflight", "apply preflight", "apply preflight --confirm"]


def test_the_operator_is_asked_if_the_host_cannot_check(moved_hosts: FakeRunbooks) -> None:
    step = moved_hosts.step("master1", "check-balancers")
    moved_hosts.set_phase("master1", "check-balancers", CANNOT_CHECK)
    assert error_code(moved_hosts.run("apply", *only_step(step), stdin="y\nn\n", expect=3)) == "confirmation-required"
    assert moved_hosts.calls("master1") == ["apply check-balancers"]
    moved_hosts.run("apply", *only_step(step), stdin="y\ny\n")
    assert moved_hosts.calls("master1")[-1] == "apply check-balancers --confirm"
    assert steps_with_event(moved_hosts, "confirmed") == [step]


def test_from_passes_over_an_open_manual_step_only_with_a_confirmation(moved_hosts: FakeRunbooks) -> None:
    step = moved_hosts.step("master1", "check-balancers")
    assert error_code(moved_hosts.apply_only("master1", "move", expect=3)) == "manual-step-skipped"
    assert moved_hosts.calls("master1") == []
    moved_hosts.apply_only("master1", "move", "--confirm", str(step))
    assert moved_hosts.calls("master1") == ["apply move"] and steps_with_event(moved_hosts, "passed") == [step]
