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

W1, W2 = "192.168.100.50", "192.168.100.51"


def two(tmp: Path, first: str = W1, second: str = W2) -> tuple[Scenario, list[HostSpec]]:
    there = [
        worker("worker1", api_server_at("192.168.100.10"), 50),
        worker("worker2", api_server_at("192.168.100.10"), 51),
    ]
    mine = [{"name": "worker1", "ssh": first}, {"name": "worker2", "ssh": second}]
    return make_scenario(tmp, hosts(1), workers=mine), there


@pytest.fixture
def one_member(tmp_path: Path) -> Iterator[FakeRunbooks]:
    made, there = two(tmp_path)
    with fake_runbooks(made, there) as s:
        yield s


def test_workers_get_their_folder_and_run_their_steps(one_member: FakeRunbooks) -> None:
    text = one_member.run().text
    found = re.findall(r"^ +(\d+) +worker1 +bash runbook.sh apply (\S+)", text, re.M)
    assert found == [(str(one_member.step("worker1", phase)), phase) for phase in ("preflight", "move")]
    one_member.add_new("master1")
    one_member.apply_through("worker2", "move")
    assert [one_member.calls(n) for n in ("worker1", "worker2")] == [["apply preflight", "apply move"]] * 2
    state = one_member.state("worker1")
    assert sorted(p.name for p in (state / "folder").iterdir()) == ["SHA256SUMS", "lib", "runbook.sh"]
    evidence = one_member.scenario.folder / "evidence" / one_member.scenario.change.digest / "worker2"
    (ended,) = (evidence / "output").glob("*-apply-move.exit")
    assert (evidence / "journal.jsonl").is_file() and ended.read_text() == "0\n"
    done = [step for step, state in step_states(one_member.run()).items() if state == "done"]
    assert done == list(range(1, one_member.step("worker2", "move") + 1))
    files, problems = render_change_report(one_member.scenario.folder)
    assert [p.fact for p in problems if "worker" in p.fact] == []
    assert (
        f"| {one_member.step('worker1', 'move')} | worker1 | move |" in files["REPORT.md"]
        and "worker2 move" in files["REPORT.html"]
    )


def test_the_name_of_the_node_decides_which_worker_it_is(tmp_path: Path) -> None:
    made, there = two(tmp_path, W2, W1)
    with fake_runbooks(made, there) as s:
        ran = s.run("apply", "--yes", "--to", "1", expect=4)
        assert error_code(ran) == "wrong-host" and re.search(rf"^worker1 +\| {W2}: ", ran.text, re.M)
    assert not s.lab.hosts


def test_a_lost_worker_can_be_left_out_and_is_not_passed_to_runbooks(one_member: FakeRunbooks) -> None:
    one_member.lab["worker2"].remove_address(f"{W2}/24")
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
    ran = one_member.run("apply", "--yes", "--only", "worker1", expect=4)
    assert error_code(ran) == "copy-differs" and one_member.calls("worker1") == []
    places = [p.place.rpartition("/workers/")[2] for p in review(one_member.scenario.folder) if "/workers/" in p.place]
    assert "runbook.sh" in places
