"""run.sh in a move of the whole cluster: batches, rollback timers and undo. The runbooks are fakes."""

from __future__ import annotations

import re
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.fake_cluster_move import NODES, fake_cluster_move, logging_transport, transport_calls
from tests.support.fake_runbooks import FakeRunbooks, error_code, next_step, only_step, step_states
from tests.support.run_sh_fakes import CANNOT_CHECK, REFUSED, ROLLED_BACK, events
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow
WAIT_FOR_GO = "touch /run/waiting; until [[ -e /run/go ]]; do sleep 0.1; done"
CONFIRM_MANUAL = ("--confirm", "check-references")


@pytest.fixture
def cluster(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[FakeRunbooks]:
    with fake_cluster_move(tmp_path, **getattr(request, "param", {})) as started:
        yield started


def step_range(cluster: FakeRunbooks, first: tuple[str, str], last: tuple[str, str]) -> tuple[str, ...]:
    return "--from", str(cluster.step(*first)), "--to", str(cluster.step(*last))


def steps_with_event(cluster: FakeRunbooks, event: str) -> list[object]:
    return [entry["line"] for entry in events(cluster.scenario) if entry["event"] == event]


def is_waiting(cluster: FakeRunbooks, *names: str) -> bool:
    return all(cluster.lab[name].path("/run/waiting").exists() for name in names)


def test_the_whole_change_runs_and_is_rolled_back(cluster: FakeRunbooks, tmp_path: Path) -> None:
    order, env = cluster.scenario.change.order, logging_transport(tmp_path)
    cluster.set_phase("worker2", "switch", "echo '    WARNING: reload it [reload-due]'")
    summary = cluster.run("apply", "--yes", env=env).out.partition("== Warnings")[2]
    assert re.search(r"^worker2 .*\[reload-due\]$", summary, re.M) and "\nDONE " in summary
    for name in NODES:
        assert cluster.calls(name) == [f"apply {step.phase}" for step in order if step.host == name]
        new = str(cluster.addresses(name).new)
        for phase in ("gateway", "confirm-gateway", "remove-address", "release"):
            addresses = transport_calls(tmp_path, f"apply {phase}")
            assert [address for address in addresses if address[-2:] == new[-2:]] == [new]
    assert len(transport_calls(tmp_path, "check_and_follow")) == len(order), "one round trip for each step"
    assert (
        sorted(steps_with_event(cluster, "begin"))
        == sorted(steps_with_event(cluster, "end"))
        == [step.line for step in order]
    )
    assert {*step_states(cluster.run()).values()} == {"done"}

    # The manual step needs a confirmation, and the rerun repeats nothing.
    assert error_code(cluster.run("undo", "--yes", expect=3)) == "confirmation-required"
    manual_step = cluster.step("master1", "check-references")
    cluster.run("undo", "--yes", "--to", str(manual_step), *CONFIRM_MANUAL)
    assert next_step(cluster.run()) == manual_step
    cluster.run("undo", "--yes", env=env)
    for name in NODES:
        rows = re.findall(
            r"^  '(\d+) bash runbook.sh (undo \S+)'$", (cluster.scenario.folder / "run.sh").read_text(), re.M
        )
        expected = [call for number, call in reversed(rows) if order[int(number) - 1].host == name]
        assert "undo switch" in expected and "undo finish" not in expected and expected[-1] == "undo preflight"
        assert [call for call in cluster.calls(name) if call.startswith("undo ")] == expected
    undone = [cluster.step("master1", "move"), cluster.step("worker3", "switch"), cluster.step("master1", "cluster")]
    assert [step for step in steps_with_event(cluster, "undo-end") if step in undone] == undone
    before = events(cluster.scenario)
    cluster.run("undo", "--yes")
    assert events(cluster.scenario) == before and next_step(cluster.run()) == 1


def test_a_batch_runs_at_once_and_every_failure_is_reported(cluster: FakeRunbooks) -> None:
    for name, status in (("master1", 4), ("worker1", 5)):
        cluster.set_phase(name, "preflight", f"printf 'half a'; {WAIT_FOR_GO}; echo ' line'; {REFUSED.format(status)}")
    running = cluster.start("apply", "--verbose", stdin="y\ny\n")
    wait_for(lambda: is_waiting(cluster, "master1", "worker1"), "both hosts run after one answer")
    for name in ("master1", "worker1"):
        cluster.lab[name].write_text("/run/go", "")
    result = running.wait(60)
    assert (result.exit, error_code(result)) == (5, "no-space") and "apply --from 1" in result.err
    assert "master1" in result.err and "worker1" in result.err and cluster.calls("worker2") == []
    assert sorted(re.findall(r"^(\S+) +\| half a line$", result.text, re.M)) == ["master1", "worker1"]
    ends = {entry["host"]: entry["exit"] for entry in events(cluster.scenario) if entry["event"] == "end"}
    assert ends == {"master1": 4, "worker1": 5}


@pytest.mark.parametrize("signal_number", [signal.SIGINT, signal.SIGTERM], ids=lambda signal_number: signal_number.name)
def test_a_signal_leaves_no_process_and_the_phases_continue(
    cluster: FakeRunbooks, signal_number: signal.Signals
) -> None:
    for name in ("master1", "worker1"):
        cluster.set_phase(name, "preflight", f"{WAIT_FOR_GO}; touch /run/ended")
    running = cluster.start("apply", "--yes")
    wait_for(lambda: is_waiting(cluster, "master1", "worker1"), "both hosts run")
    running.kill(signal_number)
    result = running.wait(30)
    assert (result.exit, error_code(result)) == (128 + signal_number, "interrupted")
    wait_for(lambda: processes_of_session(running.popen.pid) == [], "no process is left", 5)
    cluster.lab["worker1"].write_text("/run/go", "")
    wait_for(cluster.lab["worker1"].path("/run/ended").exists, "the phase continues")


def processes_of_session(session: int) -> list[str]:
    names = []
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            name, _, rest = path.read_text().rpartition(")")
        except OSError:
            continue
        state, _, _, own_session = rest.split()[:4]
        if int(own_session) == session and state != "Z":
            names.append(name)
    return names


def test_one_answer_confirms_a_manual_step_for_the_whole_batch(cluster: FakeRunbooks) -> None:
    names = ("master1", "worker1")
    steps = [cluster.step(name, "check-references") for name in names]
    options = ("--from", str(steps[0]), "--to", str(steps[1]))
    for name in names:
        cluster.set_phase(name, "check-references", CANNOT_CHECK)
    result = cluster.run("apply", "--yes", *options, expect=3)
    assert error_code(result) == "confirmation-required" and f"--confirm {steps[0]} --confirm {steps[1]}" in result.err
    cluster.run("apply", *options, stdin="y\ny\n")
    assert [cluster.calls(name)[-1] for name in names] == ["apply check-references --confirm"] * 2
    assert sorted(steps_with_event(cluster, "confirmed")) == steps
    assert sorted(steps_with_event(cluster, "begin")) == sorted(steps_with_event(cluster, "end")) == sorted(steps * 2)


def test_a_worker_is_identified_by_an_address_too_and_can_be_left_out(cluster: FakeRunbooks, tmp_path: Path) -> None:
    cluster.lab["worker3"].add_address("192.168.100.99/16")
    cluster.remove_old("worker3")
    (tmp_path / "nat.sh").write_text(f'exec {cluster.env["ETCD_RENUMBER_SSH"]} "${{1/100.53/100.99}}" "$2"\n')
    result = cluster.run("apply", "--yes", env={"ETCD_RENUMBER_SSH": f"bash {tmp_path}/nat.sh"}, expect=4)
    assert error_code(result) == "wrong-host"
    options = ("--without", "worker3", "--allow-reference", "node:worker3", "--allow-reference", "hosts")
    cluster.apply_through("worker3", "preflight", *options)
    assert [cluster.calls(name) for name in NODES] == [[f"apply preflight {' '.join(options)}"]] * 3 + [[]]


def test_a_host_confirms_at_once_and_does_not_wait_for_its_batch(cluster: FakeRunbooks) -> None:
    for name in ("worker1", "worker2"):
        cluster.add_new(name)
    cluster.set_phase("worker1", "gateway", WAIT_FOR_GO)
    running = cluster.start("apply", *step_range(cluster, ("worker1", "gateway"), ("worker2", "gateway")), stdin="y\n")
    wait_for(lambda: cluster.calls("worker2") == ["apply gateway", "apply confirm-gateway"], "worker2 has confirmed")
    cluster.lab["worker1"].write_text("/run/go", "")
    assert running.wait(60).exit == 0 and cluster.calls("worker1") == cluster.calls("worker2")


def test_no_timer_is_armed_while_the_new_address_does_not_answer(cluster: FakeRunbooks) -> None:
    result = cluster.apply_only("master1", "gateway", "--wait", "1", expect=255)
    assert error_code(result) == "unreachable" and cluster.calls("master1") == []


def test_a_change_is_never_confirmed_over_the_old_address(cluster: FakeRunbooks, tmp_path: Path) -> None:
    gateway_step = cluster.step("master1", "gateway")
    cluster.run("apply", "--yes", "--to", str(gateway_step - 1))
    host = cluster.lab["master1"]
    host.write_text("/usr/local/sbin/systemctl", "#!/bin/sh\necho >>/run/queries\ncat /run/timers\n", 0o755)
    host.write_text("/run/timers", "etcd-renumber-rollback.timer loaded active waiting\n")
    cluster.set_phase("master1", "gateway", WAIT_FOR_GO)
    cluster.set_phase("master1", "confirm-gateway", ROLLED_BACK)

    running = cluster.start("apply", "--yes", env=logging_transport(tmp_path))
    wait_for(lambda: is_waiting(cluster, "master1"), "the timer is armed")
    (tmp_path / "blocked").write_text("192.168.110.10\n")
    host.write_text("/run/go", "")
    wait_for(
        lambda: host.path("/run/queries").exists() and len(host.read_text("/run/queries")) >= 3,
        "run.sh polls the timer",
    )
    assert "[unreachable]" in running.text and cluster.calls("master1")[-1] == "apply gateway"

    host.write_text("/run/timers", "")
    result = running.wait(60)
    assert (result.exit, error_code(result)) == (5, "rolled-back") and f"apply --from {gateway_step} " in result.err
    assert next_step(cluster.run()) == gateway_step and "apply gateway" not in cluster.calls("worker1")


def test_undo_includes_a_phase_that_failed_but_not_one_that_was_refused(cluster: FakeRunbooks) -> None:
    cluster.set_phase("worker1", "switch.1", REFUSED.format(1))
    cluster.set_phase("worker2", "switch.1", REFUSED.format(4))
    cluster.run("apply", "--yes", *step_range(cluster, ("worker1", "switch"), ("worker2", "switch")), expect=1)
    cluster.run("undo", "--yes")
    assert [cluster.calls(name) for name in NODES] == [[], ["apply switch", "undo switch"], ["apply switch"], []]
    for arguments in (("--from", "3"), ("--only", "worker1")):
        assert error_code(cluster.run("undo", *arguments, expect=2)) == "usage"


@pytest.mark.parametrize("cluster", [{"host_network": "manual"}], indirect=True, ids=["manual"])
def test_the_operator_changes_the_addresses_of_workers_and_changes_them_back(cluster: FakeRunbooks) -> None:
    def run_as_operator(arguments: tuple[str, ...], *changes: tuple[str, str]) -> None:
        running = cluster.start(*arguments, "--yes")
        for verb, address in changes:
            wait_for(lambda: f"NOW: {verb} {address}," in running.text, running.text)  # noqa: B023
            getattr(cluster.lab["worker3"], f"{verb}_address")(f"{address}/24")
        assert running.wait(60).exit == 0, running.text

    old, new = "192.168.100.53", "192.168.110.53"
    run_as_operator(("apply", *only_step(cluster.step("worker3", "add"))), ("add", new))
    run_as_operator(("apply", *only_step(cluster.step("worker3", "remove")), *CONFIRM_MANUAL), ("remove", old))
    assert cluster.calls("worker3") == ["verify check-references"]
    run_as_operator(("undo", *CONFIRM_MANUAL), ("add", old), ("remove", new))
