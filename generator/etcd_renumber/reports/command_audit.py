"""Compares the commands in the hosts' journals with those that each phase declares."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from etcd_renumber.artifacts.earlier_releases import Release, release_of, run_in_release
from etcd_renumber.artifacts.files import CHANGE_JSON
from etcd_renumber.model.change import Change
from etcd_renumber.model.command_pattern import describe, matches
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.command_values import Host, HostRules, audited_hosts, rules_of
from etcd_renumber.planning.plan import already_moved_members_of, from_json
from etcd_renumber.reports.evidence.commands import JournalCommand

# Release 0.3.0 has no codes. Its archived wording cannot change, so the hint identifies each kind of problem.
CODE_BY_HINT = {
    "find out who changed runbook.sh": "unexpected-command",
    "a disk that is full keeps lines out of the journal": "missing-command",
    "": "no-commands-journalled",
}


def audit_commands(change_json: str, digest: str, commands: list[JournalCommand]) -> tuple[bool, list[Problem]]:
    """Return whether exactly the planned commands were run, and every difference.

    Journals without commands give no differences. If the plan cannot be loaded, a warning gives the reason.
    """
    if not commands:
        return False, []
    try:
        if release := release_of(json.loads(change_json)):
            return _audit_with_release(release, change_json, digest, commands)
        return _audit(replace(from_json(change_json), digest=digest), commands)
    except Refused as refused:
        fact = f"the commands in the journals were NOT compared with the plan: {refused}"
        hint = "run `etcd-renumber review` on this folder, and `report` of the release that rendered it"
        return False, [Problem(fact, CHANGE_JSON, hint=hint, severity="warning", code="commands-not-compared")]


def _audit(change: Change, commands: list[JournalCommand]) -> tuple[bool, list[Problem]]:
    by_host: dict[str, list[JournalCommand]] = defaultdict(list)
    for command in commands:
        by_host[command.host].append(command)
    hosts = audited_hosts(change)
    if not any(by_host[host.name] for host in hosts):
        return False, []
    problems: list[Problem] = []
    for host in hosts:
        rules = rules_of(change, host)
        problems += _find_unexpected(rules, by_host[host.name])
        problems += _find_missing(host.name, rules, _phases_with_work(change, host), by_host[host.name])
    return not problems, problems


def _audit_with_release(
    release: Release, change_json: str, digest: str, commands: list[JournalCommand]
) -> tuple[bool, list[Problem]]:
    """Let an earlier release compare the commands, because its phases ran other commands than today's."""
    # The keys are the field names of the archived releases.
    entries = [
        {"host": command.host, "verb": command.verb, "phase": command.phase, "line": command.line, "done": command.done}
        for command in commands
    ]
    request = {"change": change_json, "digest": digest, "commands": entries}
    is_exact, serialised_problems = run_in_release(release, release.compare, request)
    problems = []
    for fields in serialised_problems:
        code = fields.pop("code", None) or CODE_BY_HINT[fields["hint"]]
        problems.append(Problem(code=code, **fields))
    return is_exact, problems


def _find_unexpected(rules: HostRules, commands: list[JournalCommand]) -> Iterator[Problem]:
    for command in commands:
        if not rules.allows(command.verb, command.phase, command.line, completed=command.done):
            fact = (
                f"{command.host}: {command.verb} {command.phase} ran a command that is not in the plan: {command.line}"
            )
            yield Problem(fact, hint="find out who changed runbook.sh or its library", code="unexpected-command")


def _phases_with_work(change: Change, host: Host) -> list[str]:
    """Return the phases that must have run their required commands on this host."""
    if host.name in already_moved_members_of(change) or (host.stays and not change.topology.moves_cluster):
        return []
    return list(dict.fromkeys(line.phase for line in change.order if line.host == host.name and line.phase))


def _find_missing(host: str, rules: HostRules, phases: list[str], commands: list[JournalCommand]) -> Iterator[Problem]:
    for phase in phases:
        lines = [command.line for command in commands if (command.verb, command.phase) == ("apply", phase)]
        required = [command for command in rules.applicable(rules.phases[phase].commands) if command.required]
        if required and not lines:
            fact = f"{host}: the journal has no command of apply {phase}"
            yield Problem(fact, severity="note", code="no-commands-journalled")
            continue
        for command in required:
            if not any(matches(command, rules.values, line) for line in lines):
                fact = f"{host}: apply {phase} did not run: {describe(command, rules.values)}"
                yield Problem(fact, hint="entries can be missing if the disk was full", code="missing-command")
