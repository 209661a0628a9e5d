"""Compares the commands in the hosts' journals with those that each phase declares."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcd_renumber.methods.command import matches
from etcd_renumber.model.change import Change, Member, Problem
from etcd_renumber.model.errors import Refused
from etcd_renumber.planning.command_values import is_allowed, values_of
from etcd_renumber.planning.plan import from_json, moved_before
from etcd_renumber.planning.topology import topology_of
from etcd_renumber.reports.evidence.commands import Ran


def compared(change_json: str, digest: str, ran: list[Ran]) -> tuple[bool, list[Problem]]:
    """Return whether exactly the planned commands were run, and every difference. Journals without commands give none."""
    change = _change(change_json, digest)
    if change is None or not ran:
        return False, []
    problems: list[Problem] = []
    for member in change.cluster.mapping.members:
        own = [command for command in ran if command.host == member.name]
        problems += _unexpected(change, member, own)
        if not member.stays and member.name not in moved_before(change):
            problems += _missing(change, member, own)
    return not problems, problems


def _change(text: str, digest: str) -> Change | None:
    try:
        return replace(from_json(text), digest=digest)
    except (Refused, KeyError, TypeError, ValueError):  # this release cannot plan it again
        return None


def _unexpected(change: Change, member: Member, ran: list[Ran]) -> Iterator[Problem]:
    for command in ran:
        if not is_allowed(change, member, command.verb, command.phase, command.line, completed=command.done):
            fact = (
                f"{member.name}: {command.verb} {command.phase} ran a command that is not in the plan: {command.line}"
            )
            yield Problem(fact, hint="find out who changed runbook.sh or its library", code="unexpected-command")


def _missing(change: Change, member: Member, ran: list[Ran]) -> Iterator[Problem]:
    topology, values = topology_of(change.cluster, member), values_of(change, member)
    for phase in change.phases_of(member.name):
        lines = [command.line for command in ran if (command.verb, command.phase) == ("apply", phase.name)]
        required = [command for command in phase.commands if command.required and command.when(topology)]
        if required and not lines:
            fact = f"{member.name}: the journal has no command of apply {phase.name}"
            yield Problem(fact, severity="note", code="no-commands-journalled")
            continue
        for command in required:
            if not any(matches(command, values, line) for line in lines):
                fact = f"{member.name}: apply {phase.name} did not run: {command.pattern.format_map(values)}"
                yield Problem(fact, hint="entries can be missing if the disk was full", code="missing-command")
