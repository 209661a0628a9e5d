"""Renders evidence/REPORT.md and REPORT.html, which show a change as it was run. They state only what is on record."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from pathlib import Path
from typing import Any

from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from etcd_renumber.model.checksums import digest_of
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import RegisteredMember, Run
from etcd_renumber.planning.change_json import non_member_hosts_of, read_change, servers_in
from etcd_renumber.render.environment import environment
from etcd_renumber.render.markdown import escape_text
from etcd_renumber.reports.command_audit import audit_commands
from etcd_renumber.reports.evidence.audit import audit_evidence, state_after, state_before
from etcd_renumber.reports.evidence.commands import read_commands
from etcd_renumber.reports.evidence.journal import read_untrusted_text
from etcd_renumber.reports.evidence.reader import Evidence, PhaseRun, folder_sha256, read_evidence
from etcd_renumber.reports.evidence.run_record import build_change_run
from etcd_renumber.reports.run_report import escape_cell, rehearsal_verdict, render_html_report
from etcd_renumber.reports.step_table import exit_status_of, format_time

# The status of a member: status master1 version=3.5.21 revision=812 term=4 alarms=none
STATUS = re.compile(r"^status (\S+) version=(\S+) revision=(\S+) term=(\S+) alarms=(.*)$", re.M)


@dataclass(frozen=True)
class ChangeAudit:
    """A change.json, its evidence, and the problems of that evidence.

    `exactly` is true if the hosts ran exactly the commands that RUNBOOK.md lists.
    """

    change: dict[str, Any]
    evidence: Evidence
    exactly: bool
    problems: list[Problem]
    run: Run


def render_change_report(folder: Path) -> tuple[dict[str, str], list[Problem]]:
    """Return the text of each page by file name, and the missing or contradictory evidence.

    The pages also show the rehearsal, if it ran exactly these files.
    Raises Refused if this is not a change folder, or if it has no evidence.
    """
    audit = audit_change(folder)
    return render_change_pages(folder, audit), audit.problems


def audit_change(folder: Path) -> ChangeAudit:
    """Read the evidence and compare it with the plan. Raises Refused in the same cases as `render_change_report`."""
    change_json = read_untrusted_text(folder / "change.json")
    change, problems = read_change(change_json, str(folder / "change.json"))
    if change is None:
        raise Refused(*problems)
    digest = digest_of(change_json)
    servers = [server["name"] for server in servers_in(change)]
    hosts = [*servers, *non_member_hosts_of(change)]
    evidence = read_evidence(folder, digest, hosts)
    host_checksums = {name: folder_sha256(folder / "hosts" / name) for name in servers}
    is_exact, command_problems = audit_commands(change_json, digest, read_commands(folder, digest, hosts))
    problems = [*audit_evidence(change, evidence, host_checksums), *command_problems]
    run = build_change_run(change, evidence, folder_sha256(folder), problems)
    return ChangeAudit(change, evidence, is_exact, problems, run)


def render_change_pages(folder: Path, audit: ChangeAudit) -> dict[str, str]:
    """Return the text of each page, by file name."""
    run = audit.run
    rehearsal = last_rehearsal(folder)
    if rehearsal and rehearsal.folder_sha256 != run.folder_sha256:
        rehearsal = None
    context = {
        "mapping": {
            key: escape_cell(value) for key, value in audit.change["mapping"].items() if isinstance(value, str)
        },
        "digest": run.digest,
        "folder_sha256": run.folder_sha256,
        "verdict": change_verdict(audit.problems),
        "exactly": audit.exactly,
        "rehearsal": rehearsal and (escape_cell(rehearsal.began), escape_cell(rehearsal_verdict(rehearsal))),
        "problems": [escape_cell(problem) for problem in audit.problems],
        "operators": _escape_rows(_operator_rows(audit.evidence)),
        "steps": _escape_rows(_step_rows(audit.change, run)),
        "members": _escape_rows(_member_rows(run)),
        "other_addresses": _escape_rows(_other_address_rows(audit.change)),
        "clusters": run.cluster_ids,
        "status": _escape_rows(_status_rows(audit.evidence)),
        "failures": [
            (escape_cell(title), list(map(escape_cell, output))) for title, output in _failed_attempts(audit.evidence)
        ],
        "signatures": [escape_text(path.stem) for path in sorted((folder / "signatures").glob("*.sig"))],
    }
    markdown = environment().get_template("pages/REPORT.change.md.j2").render(context)
    return {"REPORT.md": markdown, "REPORT.html": render_html_report(run, rehearsal)}


def change_verdict(problems: list[Problem]) -> str:
    """Return one sentence on whether every step has evidence, and whether the evidence is consistent."""
    serious = [problem for problem in problems if problem.severity != "note"]
    if not serious:
        return "Completed: every step has evidence, and the evidence is consistent"
    return f"{len(serious)} problem{'s' if len(serious) > 1 else ''} found: evidence is missing or contradictory"


def _operator_rows(evidence: Evidence) -> Iterator[list[object]]:
    by_operator: dict[str, list[PhaseRun]] = {}
    for attempt in evidence.attempts:
        by_operator.setdefault(attempt.by, []).append(attempt)
    for name, runs in by_operator.items():
        yield [_operator(name), len(runs), format_time(runs[0].began), format_time(runs[-1].ended or runs[-1].began)]


def _step_rows(change: dict[str, Any], run: Run) -> Iterator[list[object]]:
    for planned, step in zip(change["order"], run.lines, strict=True):
        operator = _operator(step.by)
        began = format_time(step.began)
        if step.kind == "address":
            action = f"*{planned['text'].replace('`', '')}*"
            note = f"**{step.note}**" if step.note else ""
            yield [step.line, step.host, action, operator or "?", began or "?", "", note, "", ""]
        elif not step.tries:
            yield [step.line, step.host, step.what, "", f"**{step.note}**", "", "", "", 0]
        else:
            status = exit_status_of(step)
            if step.exit != 0 or step.note:
                status = f"**{status}**"
            count = step.commands if step.commands >= 0 else ""
            yield [step.line, step.host, step.what, operator, began, f"{step.seconds:.1f}", status, count, step.tries]


def _member_rows(run: Run) -> Iterator[list[object]]:
    """Yield a row for each member, according to the first host that recorded the member list."""
    members_before = {member.name: member for member in run.before}
    members_after = {member.name: member for member in run.after}
    unknown = RegisteredMember("", "?", "?", "?")
    for member in run.members:
        before = members_before.get(member.name, unknown)
        after = members_after.get(member.name, unknown)
        new_address = "unchanged" if member.stays else member.new
        yield [member.name, member.old, new_address, before.peer, after.peer, before.id, after.id]


def _other_address_rows(change: dict[str, Any]) -> Iterator[list[object]]:
    """Yield a row for each node without etcd in a move of the whole cluster, and one for the API's own address."""
    mapping = change["mapping"]
    for node in (*mapping.get("control_plane", []), *mapping.get("workers", [])):
        if node.get("old"):
            yield [node["name"], node["old"], "unchanged" if node.get("stays") else node.get("new", "?")]
    if isinstance(api := mapping.get("api_address"), dict):
        yield ["the API's address", api.get("old", "?"), api.get("new", "?")]


def _status_rows(evidence: Evidence) -> Iterator[list[object]]:
    """Yield each member's revision and term before and after the change.

    The values come from the first host that recorded the old state, and from the last host that ran `finish`.
    """
    before = _parse_status(map(state_before, evidence.hosts))
    after = _parse_status(map(state_after, reversed(evidence.hosts)))
    for name, (version, revision, term, alarms) in after.items():
        _, old_revision, old_term, _ = before.get(name, ["", "?", "?", ""])
        yield [name, version, old_revision, revision, old_term, term, alarms]


def _parse_status(states: Iterable[str]) -> dict[str, list[str]]:
    """Return each member's version, revision, term and alarms from the first of these texts that is not empty."""
    text = next((state for state in states if state), "")
    return {name: values for name, *values in STATUS.findall(text)}


def _failed_attempts(evidence: Evidence) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield a title and the error output of each failed attempt.

    run.sh polls a manual step until it is done, so consecutive identical failures become one entry with a count.
    """
    same_result = attrgetter("host", "verb", "phase", "exit", "error_lines")
    for _, group in groupby(evidence.attempts, key=same_result):
        attempts = list(group)
        first = attempts[0]
        last = attempts[-1]
        if first.exit == 0:
            continue
        result = "no end recorded" if first.exit is None else f"exit status {first.exit}"
        period = f"at {format_time(first.began)}"
        if len(attempts) > 1:
            period = f"{len(attempts)} attempts from {format_time(first.began)} to {format_time(last.began)}"
        operators = ", ".join(dict.fromkeys(_operator(attempt.by) for attempt in attempts))
        yield f"{first.host}: {first.verb} {first.phase}, {result}, {period} ({operators}):", first.error_lines


def _operator(name: str) -> str:
    return escape_text(" ".join(name.split()))


def _escape_rows(rows: Iterator[list[object]]) -> list[list[str]]:
    return [[escape_cell(text) for text in row] for row in rows]
