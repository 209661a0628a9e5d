"""How run.sh identifies workers, what it copies to them, and what evidence it keeps. The runbooks are fakes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_renumber.artifacts.review import review
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.reports.change_report import render_change_report
from harness.scenario import Scenario, hosts, make_scenario
from tests.support.checksums import update_checksums
from tests.support.fake_runbooks import FakeRunbooks, error_code, fake_runbooks, step_states
from tests.support.workers import api_server_at, worker

WORKER1, WORKER2 = "192.168.100.50", "192.168.100.51"


def make_two_workers(tmp: Path, first_ssh: str = WORKER1, second_ssh: str = WORKER2) -> tuple[Scenario, list[HostSpec]]:
    """Return a change of one member and two workers with these ssh targets, and the hosts of the workers."""
    specs = [
        worker("worker1", api_server_at("192.168.100.10"), 50),
        worker("worker2", api_server_at("192.168.100.10"), 51),
    ]
    entries = [{"name": "worker1", "ssh": first_ssh}, {"name": "worker2", "ssh": second_ssh}]
    return make_scenario(tmp, hosts(1), workers=entries), specs


@pytest.fixture
def one_member(tmp_path: Path) -> Iterator[FakeRunbooks]:
    scenario, specs = make_two_workers(tmp_path)
    with fake_runbooks(scenario, specs) as runbooks:
        yield runbooks


def test_workers_get_their_folder_and_run_their_steps(one_member: FakeRunbooks) -> None:
    output = one_member.run().text
    listed = re.findall(r"^ +(\d+) +worker1 +bash runbook.sh apply (\S+)", output, re.M)
    assert listed == [(str(one_member.step("worker1", phase)), phase) for phase in ("preflight", "move")]
    one_member.add_new("master1")
    one_member.apply_through("worker2", "move")
    assert [one_member.calls(name) for name in ("worker1", "worker2")] == [["apply preflight", "apply move"]] * 2
    state = one_member.state("worker1")
    copied = sorted(path.name for path in (state / "folder").iterdir())
    assert copied == ["SHA256SUMS", "lib", "reference-rules.txt", "reference-scope.txt", "runbook.sh"]
    evidence = one_member.scenario.folder / "evidence" / one_member.scenario.change.digest / "worker2"
    (exit_file,) = (evidence / "output").glob("*-apply-move.exit")
    assert (evidence / "journal.jsonl").is_file() and exit_file.read_text() == "0\n"
    done = [step for step, state in step_states(one_member.run()).items() if state == "done"]
    assert done == list(range(1, one_member.step("worker2", "move") + 1))
    files, problems = render_change_report(one_member.scenario.folder)
    assert [p.fact for p in problems if "worker" in p.fact] == []
    assert (
        f"| {one_member.step('worker1', 'move')} | worker1 | move |" in files["REPORT.md"]
        and "worker2 move" in files["REPORT.html"]
    )


def test_the_name_of_the_node_decides_which_worker_it_is(tmp_path: Path) -> None:
    scenario, specs = make_two_workers(tmp_path, WORKER2, WORKER1)
    with fake_runbooks(scenario, specs) as runbooks:
        result = runbooks.run("apply", "--yes", "--to", "1", expect=4)
        assert error_code(result) == "wrong-host" and re.search(rf"^worker1 +\| {WORKER2}: ", result.text, re.M)
    assert not runbooks.lab.hosts


def test_a_lost_worker_can_be_left_out_and_is_not_passed_to_runbooks(one_member: FakeRunbooks) -> None:
    one_member.lab["worker2"].remove_address(f"{WORKER2}/24")
    one_member.lab["worker2"].remove_address("192.168.110.51/24")
    one_member.apply_through("worker1", "preflight", expect=255)
    one_member.apply_through("worker2", "preflight", "--without", "worker2")
    assert one_member.calls("worker1") == ["apply preflight"] and one_member.calls("worker2") == []
    assert one_member.calls("master1") == ["apply preflight"]


def test_an_edited_worker_runbook_does_not_run(one_member: FakeRunbooks) -> None:
    path = one_member.scenario.folder / "workers" / "runbook.sh"
    path.write_text(path.read_text() + "\n")
    one_member.run("apply", "--yes", expect=4)
    update_checksums(one_member.scenario.folder)
    update_checksums(path.parent)
    update_checksums(one_member.scenario.folder)
    result = one_member.run("apply", "--yes", "--only", "worker1", expect=4)
    assert error_code(result) == "copy-differs" and one_member.calls("worker1") == []
    places = [p.place.rpartition("/workers/")[2] for p in review(one_member.scenario.folder) if "/workers/" in p.place]
    assert "runbook.sh" in places
