"""The report of a real change, from complete, incomplete and contradictory evidence."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

import pytest

from etcd_renumber.artifacts.bundle import write_bundle
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Refused
from etcd_renumber.reports.change_report import change_verdict, render_change_report
from etcd_renumber.reports.evidence.reader import read_evidence
from harness.scenario import hosts, make_scenario
from tests.support.fake_evidence import NAMES, START, FakeEvidence, append_line, report_of, warnings_and_errors


def test_complete_evidence_gives_operators_times_durations_and_changes(fake_evidence: FakeEvidence) -> None:
    files, problems = render_change_report(fake_evidence.scenario.folder)
    text = files["REPORT.md"]
    assert problems == []
    assert f"**{change_verdict([])}.**" in text
    order = fake_evidence.scenario.change.order
    move = next(n.line for n in order if (n.host, n.phase) == ("master1", "move"))
    assert f"| {move} | master1 | move | ann@jump | 2030-01-02 03:{move:02}:00 | 29.8 | 0 | 7 | 1 |" in text
    removal = next(n for n in order if (n.host, n.action) == ("master1", "remove"))
    assert f"| {removal.line} | master1 | *{removal.text.replace('`', '')}* | ann@jump |" in text
    runs = sum(n.kind == "phase" for n in order)
    assert f"| ann@jump | {runs} | 2030-01-02 03:01:00 | 2030-01-02 03:{order[-1].line}:30 |" in text
    row = "| master2 | 192.168.100.11 | 192.168.110.11 | https://192.168.100.11:2380 | https://192.168.110.11:2380 |"
    assert row in text
    assert text.count("6bd655b0e74c0eaf") == 2
    assert "| master1 | 3.5.16 | 300 | 300 | 2 | 2 | [] |" in text
    assert render_change_report(fake_evidence.scenario.folder)[0] == files, "the report is reproducible"


def failed_attempts_of(report: str) -> list[list[str]]:
    """Return the values of each failed `apply finish`: host, exit status, count if above 1, times and operator."""
    value = r"master\d|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d|\d+|\w+@\w+"
    return [re.findall(value, line) for line in re.findall(r"(?m)^master\d: apply finish\b.*", report)]


def test_a_step_that_was_repeated_by_hand_is_not_a_fault(fake_evidence: FakeEvidence) -> None:
    fake_evidence.run("master1", "move", START + timedelta(hours=1), by_hand=True)
    assert warnings_and_errors(fake_evidence) == []
    assert "| by hand | 1 |" in report_of(fake_evidence)


def test_a_refused_run_is_listed_but_is_not_a_fault(fake_evidence: FakeEvidence) -> None:
    fake_evidence.run("master3", "finish", START + timedelta(hours=1), 3)
    assert warnings_and_errors(fake_evidence) == []
    assert failed_attempts_of(report_of(fake_evidence)) == [["master3", "3", "2030-01-02 04:00:00", "ann@jump"]]


def test_consecutive_identical_failures_are_one_entry_with_a_count(fake_evidence: FakeEvidence) -> None:
    attempts = [("master3", 3)] * 3 + [("master3", 0), ("master3", 3), ("master3", 4), ("master2", 4), ("master2", 4)]
    for minute, (host, status) in enumerate(attempts):
        fake_evidence.run(host, "finish", START + timedelta(hours=1, minutes=minute), status)
    fake_evidence.edit(
        f"master2/output/{fake_evidence.run_counts['master2']:03}-apply-finish.err", "no disk", "no route"
    )
    text = report_of(fake_evidence)
    assert failed_attempts_of(text) == [
        ["master3", "3", "3", "2030-01-02 04:00:00", "2030-01-02 04:02:00", "ann@jump"],
        ["master3", "3", "2030-01-02 04:04:00", "ann@jump"],
        ["master3", "4", "2030-01-02 04:05:00", "ann@jump"],
        ["master2", "4", "2030-01-02 04:06:00", "ann@jump"],
        ["master2", "4", "2030-01-02 04:07:00", "ann@jump"],
    ]
    assert (text.count("no disk"), text.count("no route")) == (4, 1)


@pytest.mark.parametrize("summary", ["commands run", "commands carried out"])
def test_a_phase_with_a_hyphen_is_read_with_either_summary_line(fake_evidence: FakeEvidence, summary: str) -> None:
    fake_evidence.run("master1", "check-network", START + timedelta(hours=1))
    fake_evidence.edit(
        f"master1/output/{fake_evidence.run_counts['master1']:03}-apply-check-network.out", "commands run", summary
    )
    last = read_evidence(fake_evidence.scenario.folder, fake_evidence.scenario.change.digest, list(NAMES)).attempts[-1]
    assert (last.phase, last.commands, last.by) == ("check-network", 7, "ann@jump")


def test_the_ticket_with_the_highest_number_is_the_latest(fake_evidence: FakeEvidence) -> None:
    fake_evidence.run_counts["master3"] = 998
    for hour in (1, 2):
        fake_evidence.run("master3", "finish", START + timedelta(hours=hour))
    fake_evidence.edit("master3/output/1000-apply-finish.out", "digest ", "the last: digest ")
    ticket = (
        read_evidence(fake_evidence.scenario.folder, fake_evidence.scenario.change.digest, ["master3"]).hosts[0].ticket
    )
    assert ticket.startswith("the last: ")


def remove_files(evidence: FakeEvidence, name: str) -> None:
    for path in [*(evidence.directory / name).rglob("*")]:
        if path.is_file():
            path.unlink()


def undo_move(evidence: FakeEvidence) -> None:
    evidence.run("master3", "move", START + timedelta(hours=1), verb="undo")


def kill_finish(evidence: FakeEvidence) -> None:
    evidence.journal("master2", "begin", "apply", "finish", START + timedelta(hours=1), 0)


def start_too_early(evidence: FakeEvidence) -> None:
    evidence.edit(
        "master2/journal.jsonl", f"2030-01-02T03:{evidence.step('master2', 'move')}:00.200Z", "2030-01-02T03:09:00.200Z"
    )


def drop_run_from_host(evidence: FakeEvidence) -> None:
    evidence.edit("master1/journal.jsonl", '"apply","phase":"release"', '"undo","phase":"release"')
    for path in evidence.directory.glob(evidence.output("master1", "release") + ".*"):
        path.unlink()


def add_unknown_host(evidence: FakeEvidence) -> None:
    (evidence.directory / "master9").mkdir()


def add_other_plan(evidence: FakeEvidence) -> None:
    (evidence.directory.parent / "0123456789ab").mkdir()


# Each case has the code of the problem, and a value that the problem must contain.
FAULTS: dict[str, tuple[Callable[[FakeEvidence], object], str, str]] = {
    "a host without evidence": (lambda evidence: remove_files(evidence, "master2"), "host-without-evidence", "master2"),
    "a phase that was rolled back": (undo_move, "step-not-completed", "master3: move"),
    "a run without an end": (kill_finish, "run-without-end", "2030-01-02T04:00:00.000Z"),
    "half a line of a journal": (
        lambda evidence: append_line(evidence.directory / "master1" / "journal.jsonl", '{"at":"20'),
        "invalid-journal-entry",
        "journal.jsonl",
    ),
    "an impossible time": (
        lambda evidence: evidence.edit("run.jsonl", "2030-01-02T03:01:00", "2030-99-02T03:01:00"),
        "invalid-journal-entry",
        "run.jsonl",
    ),
    "an exit status that differs from the journal": (
        lambda evidence: (evidence.directory / f"{evidence.output('master1', 'move')}.exit").write_text("5\n") and None,
        "exit-status-mismatch",
        "-apply-move",
    ),
    "output of a run that is not in the journal": (
        lambda evidence: evidence.edit(
            "master1/journal.jsonl", '"apply","phase":"release"', '"undo","phase":"release"'
        ),
        "run-not-in-journal",
        "-apply-release",
    ),
    "a step that only run.sh recorded": (
        drop_run_from_host,
        "run-missing-on-host",
        "master1",
    ),
    "hosts out of order": (start_too_early, "steps-out-of-order", "2030-01-02T03:09:00.200Z"),
    "two hosts that disagree about the members": (
        lambda evidence: evidence.edit(
            evidence.output("master3", "finish") + ".out", "after:  member c2bde6fe848e75b1", "after:  member ffffffff"
        ),
        "member-lists-differ",
        "master3",
    ),
    "changed IDs": (
        lambda evidence: [evidence.edit(f"{n}/before.txt", "cluster 6bd655b0e74c0eaf", "cluster 1") for n in NAMES]
        and None,
        "ids-changed",
        "",
    ),
    "another folder on the host": (
        lambda evidence: (evidence.scenario.host_folder("master1") / "SHA256SUMS").write_text("x  runbook.sh\n")
        and None,
        "host-folder-differs",
        "hosts/master1",
    ),
    "a host that is not a member": (add_unknown_host, "evidence-of-unknown-host", "master9"),
    "another plan's evidence": (add_other_plan, "evidence-of-other-plan", "0123456789ab"),
}


@pytest.mark.parametrize("case", FAULTS)
def test_incomplete_or_contradictory_evidence_is_reported(fake_evidence: FakeEvidence, case: str) -> None:
    edit, code, value = FAULTS[case]
    edit(fake_evidence)
    files, problems = render_change_report(fake_evidence.scenario.folder)
    matching = [p for p in problems if (p.code, p.severity) == (code, "error") and value in p.fact + p.place]
    assert matching, problems
    assert matching[0].fact in files["REPORT.md"] and change_verdict([]) not in files["REPORT.md"]


def codes(fake_evidence: FakeEvidence) -> list[str]:
    return [p.code for p in render_change_report(fake_evidence.scenario.folder)[1]]


@pytest.mark.parametrize(("status", "severity"), [(0, "note"), (3, "error")])
def test_a_killed_run_is_no_error_once_its_phase_has_succeeded(
    fake_evidence: FakeEvidence, status: int, severity: str
) -> None:
    kill_finish(fake_evidence)
    fake_evidence.run("master2", "finish", START + timedelta(hours=2), status, by_hand=True)
    problems = render_change_report(fake_evidence.scenario.folder)[1]
    assert [problem.severity for problem in problems if problem.code == "run-without-end"] == [severity]


def test_a_member_that_rejoin_has_added_may_have_another_id(fake_evidence: FakeEvidence) -> None:
    for name in NAMES:
        fake_evidence.edit(f"{name}/before.txt", "member c2bde6fe848e75b1 master2", "member ffff master2")
    assert "ids-changed" in codes(fake_evidence)
    fake_evidence.run("master2", "rejoin", START + timedelta(hours=1), 3, by_hand=True)
    assert "ids-changed" in codes(fake_evidence), "a refusal adds no member"
    fake_evidence.run("master2", "rejoin", START + timedelta(hours=2), by_hand=True)
    problems = render_change_report(fake_evidence.scenario.folder)[1]
    assert [(p.code, p.severity, p.fact.split()[0]) for p in problems] == [("member-rejoined", "note", "master2")]


def test_changed_ids_of_a_majority_or_a_missing_member_are_reported(fake_evidence: FakeEvidence) -> None:
    for name in ("master2", "master3"):
        fake_evidence.run(name, "rejoin", START + timedelta(hours=1), by_hand=True)
    assert "ids-changed" not in codes(fake_evidence)
    for name in NAMES:
        fake_evidence.edit(f"{name}/before.txt", "member c2bde6fe848e75b1 master2", "member ffff master2")
        fake_evidence.edit(f"{name}/before.txt", "member c2bde6fe848e75b2 master3", "member eeee master3")
    assert "ids-changed" in codes(fake_evidence)


def test_host_output_is_escaped(fake_evidence: FakeEvidence) -> None:
    at = START + timedelta(hours=1)
    fake_evidence.run("master1", "finish", at, 1)
    fake_evidence.edit(fake_evidence.output("master1", "finish") + ".err", "no disk", "<script>|\x1b[2Jx|")
    text = report_of(fake_evidence)
    assert "<script>" not in text and "\x1b" not in text and "&lt;script>" in text


def test_without_evidence_there_is_no_report(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1))
    with pytest.raises(Refused) as refused:
        render_change_report(scenario.folder)
    assert [p.code for p in refused.value.problems] == ["no-evidence"]


def test_a_bundle_is_reproducible_and_complete(fake_evidence: FakeEvidence, tmp_path: Path) -> None:
    import tarfile

    (fake_evidence.scenario.folder / "signatures").mkdir()
    (fake_evidence.scenario.folder / "signatures" / "ann.sig").write_text("sig\n")
    first, second = tmp_path / "a.tar.gz", tmp_path / "b.tar.gz"
    digest = write_bundle(fake_evidence.scenario.folder, first)
    (fake_evidence.scenario.folder / "RUNBOOK.md").touch()
    assert write_bundle(fake_evidence.scenario.folder, second) == digest == sha256(second.read_bytes())
    with tarfile.open(first) as archive:
        names, entries = archive.getnames(), archive.getmembers()
    assert names == sorted(names) and "test/run.sh" in names and "test/signatures/ann.sig" in names
    assert f"test/evidence/{fake_evidence.scenario.change.digest}/master1/journal.jsonl" in names
    assert {(e.mtime, e.uid, e.gid, e.uname) for e in entries} == {(0, 0, 0, "")}
    assert {e.name: e.mode for e in entries if e.name.endswith(".sh")}["test/run.sh"] == 0o755


def test_a_bundle_is_written_beside_its_folder_and_follows_no_link(fake_evidence: FakeEvidence, tmp_path: Path) -> None:
    with pytest.raises(Refused) as refused:
        write_bundle(fake_evidence.scenario.folder, fake_evidence.scenario.folder / "x.tar.gz")
    assert [p.code for p in refused.value.problems] == ["bundle-inside-folder"]
    (tmp_path / "outside").write_text("x")
    (fake_evidence.scenario.folder / "evidence" / "link").symlink_to(tmp_path / "outside")
    with pytest.raises(Refused) as refused:
        write_bundle(fake_evidence.scenario.folder, tmp_path / "x.tar.gz")
    assert [p.code for p in refused.value.problems] == ["symbolic-link"]
    assert not re.search("x.tar.gz", " ".join(p.name for p in tmp_path.iterdir()))


def test_a_phase_that_is_planned_twice_needs_a_run_for_each_step(fake_evidence: FakeEvidence) -> None:
    """The first run belongs to the first step, whatever follows it. With only one run, the second step has none."""
    first, second = (line.line for line in fake_evidence.scenario.change.order if line.phase == "cluster")
    for step in (first, second):
        assert f"| {step} | master1 | cluster | ann@jump | 2030-01-02 03:{step}:00 |" in report_of(fake_evidence)
    journal = fake_evidence.directory / "master1" / "journal.jsonl"
    kept = [line for line in journal.read_text().splitlines() if f"T03:{second}:" not in line]
    journal.write_text("\n".join(kept) + "\n")
    for path in fake_evidence.directory.glob(fake_evidence.output("master1", "cluster") + ".*"):
        path.unlink()
    incomplete = [
        p.fact for p in render_change_report(fake_evidence.scenario.folder)[1] if p.code == "step-not-completed"
    ]
    assert len(incomplete) == 1 and f"{second}, master1: cluster" in incomplete[0]


def test_a_manual_step_that_was_only_confirmed_is_a_note(fake_evidence: FakeEvidence) -> None:
    step = fake_evidence.step("master1", "check-balancers")
    fake_evidence.log_event(step, "master1", "check-balancers", START + timedelta(minutes=step), "confirmed")
    (note,) = render_change_report(fake_evidence.scenario.folder)[1]
    assert (note.code, note.severity) == ("step-confirmed", "note")
    assert "ann@jump" in note.fact and note.fact in report_of(fake_evidence)
