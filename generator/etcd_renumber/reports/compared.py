"""Compares the commands in the hosts' journals with those that each phase declares."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import asdict, replace

from etcd_renumber.artifacts.earlier_releases import Release, release_of, run_in
from etcd_renumber.model.change import Change
from etcd_renumber.model.command_pattern import describe, matches
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.command_values import Host, HostRules, audited_hosts, rules_of
from etcd_renumber.planning.plan import from_json, moved_before
from etcd_renumber.reports.evidence.commands import Ran

# Runs in an earlier release. The journals of release 0.2.0 contain no commands, so it is never needed there.
COMPARE = """
from etcd_renumber.reports.compared import compared
from etcd_renumber.reports.evidence.commands import Ran
exactly, problems = compared(request["change"], request["digest"], [Ran(**one) for one in request["ran"]])
result = exactly, [vars(problem) for problem in problems]
"""
# Release 0.3.0 has no codes. Its archived wording cannot change, so the hint identifies each kind of problem.
CODE_BY_HINT = {
    "find out who changed runbook.sh": "unexpected-command",
    "a disk that is full keeps lines out of the journal": "missing-command",
    "": "no-commands-journalled",
}


def compared(change_json: str, digest: str, ran: list[Ran]) -> tuple[bool, list[Problem]]:
    """Return whether exactly the planned commands were run, and every difference. Journals without commands give none."""
    if not ran:
        return False, []
    if release := release_of(json.loads(change_json)):
        return _compared_by(release, change_json, digest, ran)
    change = _change(change_json, digest)
    if change is None:
        return False, []
    by_host: dict[str, list[Ran]] = defaultdict(list)
    for command in ran:
        by_host[command.host].append(command)
    hosts = audited_hosts(change)
    if not any(by_host[host.name] for host in hosts):
        return False, []
    problems: list[Problem] = []
    for host in hosts:
        rules = rules_of(change, host)
        problems += _unexpected(rules, by_host[host.name])
        problems += _missing(host.name, rules, _phases_with_work(change, host), by_host[host.name])
    return not problems, problems


def _compared_by(release: Release, change_json: str, digest: str, ran: list[Ran]) -> tuple[bool, list[Problem]]:
    """Let an earlier release compare the commands, because its phases ran other commands than today's."""
    request = {"change": change_json, "digest": digest, "ran": [asdict(command) for command in ran]}
    try:
        exactly, found = run_in(release, COMPARE, request)
    except Refused as refused:
        fact = f"the commands in the journals were not compared with the plan: {refused}"
        return False, [Problem(fact, severity="warning", code="commands-not-compared")]
    return exactly, [Problem(code=one.pop("code", None) or CODE_BY_HINT[one["hint"]], **one) for one in found]


def _change(text: str, digest: str) -> Change | None:
    try:
        return replace(from_json(text), digest=digest)
    except (Refused, KeyError, TypeError, ValueError):  # this release cannot plan it again
        return None


def _unexpected(rules: HostRules, ran: list[Ran]) -> Iterator[Problem]:
    for command in ran:
        if not rules.allows(command.verb, command.phase, command.line, completed=command.done):
            fact = (
                f"{command.host}: {command.verb} {command.phase} ran a command that is not in the plan: {command.line}"
            )
            yield Problem(fact, hint="find out who changed runbook.sh or its library", code="unexpected-command")


def _phases_with_work(change: Change, host: Host) -> list[str]:
    """Return the phases that must have run their required commands on this host."""
    if host.name in moved_before(change) or (host.stays and not change.topology.moves_cluster):
        return []
    return list(dict.fromkeys(line.phase for line in change.order if line.host == host.name and line.phase))


def _missing(host: str, rules: HostRules, phases: list[str], ran: list[Ran]) -> Iterator[Problem]:
    for phase in phases:
        lines = [command.line for command in ran if (command.verb, command.phase) == ("apply", phase)]
        required = [command for command in rules.applicable(rules.phases[phase].commands) if command.required]
        if required and not lines:
            fact = f"{host}: the journal has no command of apply {phase}"
            yield Problem(fact, severity="note", code="no-commands-journalled")
            continue
        for command in required:
            if not any(matches(command, rules.values, line) for line in lines):
                fact = f"{host}: apply {phase} did not run: {describe(command, rules.values)}"
                yield Problem(fact, hint="entries can be missing if the disk was full", code="missing-command")
