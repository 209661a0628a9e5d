"""`report` compares the commands in the journals with those of the signed plan."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from etcd_renumber.planning.command_values import values_of
from etcd_renumber.reports.change_report import audit_change, render_change_pages, render_change_report
from harness.scenario import hosts, make_scenario
from tests.support.fake_evidence import (
    NAMES,
    START,
    FakeEvidence,
    append_line,
    report_of,
    timestamp,
    warnings_and_errors,
)

ROUTE = "ip route replace 10.0.0.9 dev e src 192.168.110.10 proto 147"
SAMPLE_VALUES = {
    "DIR": "/etc/kubernetes",
    "FILE": "admin.conf",
    "FOLDER": "/root/CHG-1",
    "PIDS": "479 490",
    "HEX": "8e9e05c5",
}


@pytest.fixture
def fake_evidence(tmp_path: Path) -> FakeEvidence:
    return FakeEvidence(make_scenario(tmp_path, hosts(3)))


def journal_command(evidence: FakeEvidence, host: str, phase: str, line: str, verb: str = "apply") -> None:
    """Add a command to a host's journal, in the format of runbook.sh."""
    data = {"at": timestamp(START + timedelta(hours=1)), "event": "run", "verb": verb, "phase": phase, "step": line}
    append_line(evidence.directory / host / "journal.jsonl", json.dumps({**data, "result": "", "exit": 0}))


def journal_undo_runs(evidence: FakeEvidence, *statuses: int | None) -> None:
    """Record runs of `undo move` on master1 with these exit statuses.

    None means that the run was killed. The first run sets a route from the new address.
    """
    for number, code in enumerate(statuses):
        for event in ("begin", "run", "end"):
            data = {"at": timestamp(START + timedelta(hours=1)), "event": event, "verb": "undo", "phase": "move"}
            if event == "run" and number == 0:
                journal_command(evidence, "master1", "move", ROUTE, "undo")
            elif event == "begin" or (event == "end" and code is not None):
                fields = {"step": "", "result": "", "exit": code if event == "end" else 0}
                append_line(evidence.directory / "master1" / "journal.jsonl", json.dumps(data | fields))


def sample_command(evidence: FakeEvidence, host: str, line: str) -> str:
    """Return a planned command with sample values for the parts that are known only on the host."""
    member = next(m for m in evidence.scenario.change.cluster.mapping.members if m.name == host)
    values = values_of(evidence.scenario.change, member)
    ctl = "timeout 10 {state}/etcdctl --endpoints=https://x:2379 --cacert={ca} --cert={cert} --key={key}"
    for name, word in {**SAMPLE_VALUES, "ETCDCTL": ctl}.items():
        line = line.replace(name, word)
    return line.format_map(values)


def journal_required_commands(evidence: FakeEvidence) -> None:
    for host in NAMES:
        for phase in evidence.scenario.change.phases_of(host):
            for command in phase.commands:
                if command.required and command.when(evidence.scenario.change.topology):
                    journal_command(evidence, host, phase.name, sample_command(evidence, host, command.pattern))


def report_confirms_commands(evidence: FakeEvidence) -> bool:
    """Return whether REPORT.md has the extra statement that the hosts ran exactly the planned commands."""
    folder = evidence.scenario.folder
    without_statement = render_change_pages(folder, replace(audit_change(folder), exactly=False))["REPORT.md"]
    return len(report_of(evidence)) > len(without_statement)


def test_matching_commands_are_summarised_in_one_sentence(fake_evidence: FakeEvidence) -> None:
    journal_required_commands(fake_evidence)
    assert warnings_and_errors(fake_evidence) == [] and report_confirms_commands(fake_evidence)


def test_journals_without_commands_get_no_command_audit(fake_evidence: FakeEvidence) -> None:
    assert render_change_report(fake_evidence.scenario.folder)[1] == []
    assert not report_confirms_commands(fake_evidence)


@pytest.mark.parametrize(
    ("statuses", "is_reported"), [((0,), True), ((0, 3), True), ((3, 0), False), ((None, 0), False)]
)
def test_only_a_failed_undo_may_set_routes_from_the_new_address(
    fake_evidence: FakeEvidence, statuses: tuple[int | None, ...], is_reported: bool
) -> None:
    journal_required_commands(fake_evidence)
    journal_undo_runs(fake_evidence, *statuses)
    assert any(ROUTE in fact for fact in warnings_and_errors(fake_evidence)) is is_reported


def remove_command(evidence: FakeEvidence, host: str, line: str) -> None:
    path = evidence.directory / host / "journal.jsonl"
    path.write_text("".join(f"{row}\n" for row in path.read_text().splitlines() if line not in row))


DEVIATIONS: dict[str, tuple[Callable[[FakeEvidence], None], str, str, str]] = {
    "a command that is not on the page": (
        lambda evidence: journal_command(evidence, "master2", "move", "rm -rf /var/lib/etcd"),
        "unexpected-command",
        "master2",
        "rm -rf /var/lib/etcd",
    ),
    "a command of another host": (
        lambda evidence: journal_command(evidence, "master2", "release", "ss -Kt state established src 192.168.100.10"),
        "unexpected-command",
        "master2",
        "ss -Kt state established src 192.168.100.10",
    ),
    "a rollback command during apply": (
        lambda evidence: journal_command(
            evidence, "master1", "move", "ip route replace 10.0.0.9 dev e src 192.168.100.10 proto 147"
        ),
        "unexpected-command",
        "master1",
        "ip route replace 10.0.0.9 dev e src 192.168.100.10 proto 147",
    ),
    "a missing required command": (
        lambda evidence: remove_command(evidence, "master3", "systemctl start kubelet"),
        "missing-command",
        "master3",
        "systemctl start kubelet",
    ),
}


@pytest.mark.parametrize("case", DEVIATIONS)
def test_a_command_that_deviates_from_the_plan_is_reported(fake_evidence: FakeEvidence, case: str) -> None:
    journal_required_commands(fake_evidence)
    edit, code, host, line = DEVIATIONS[case]
    edit(fake_evidence)
    (problem,) = (
        problem for problem in render_change_report(fake_evidence.scenario.folder)[1] if problem.severity != "note"
    )
    assert problem.code == code and problem.fact.startswith(host) and problem.fact.endswith(line)
    assert not report_confirms_commands(fake_evidence)
