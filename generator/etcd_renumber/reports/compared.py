"""What was carried out on the hosts against what RUNBOOK.md shows."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.change_folder.rendering.page import values_of
from etcd_renumber.methods.command import Values, is_like, shown
from etcd_renumber.methods.commands import is_on_the_page, of
from etcd_renumber.model.change import Change, Problem
from etcd_renumber.model.errors import Refused
from etcd_renumber.planning.plan import from_json, moved_before
from etcd_renumber.reports.evidence.commands import Ran


def compared(change_json: str, digest: str, ran: list[Ran]) -> tuple[bool, list[Problem]]:
    """Whether exactly the page's commands were carried out, and every difference. Nothing is said where the page has none, or the
    journals.
    """
    change = _change(change_json, digest)
    if change is None or not ran:
        return False, []
    values = {m.name: values_of(change, m) for m in change.cluster.mapping.members}
    known = [r for r in ran if r.host in values]
    strange = [r for r in known if not is_on_the_page(r.phase, values[r.host], r.line, r.verb, done=r.done)]
    problems = [
        Problem(
            f"{r.host}: {r.verb} {r.phase} ran what is not on the page: {r.line}",
            hint="find out who changed runbook.sh",
        )
        for r in strange
    ]
    moving = [m.name for m in change.cluster.mapping.members if not m.stays and m.name not in moved_before(change)]
    for host in moving:
        for phase in change.method.phases:
            problems += _missing(host, phase.name, values[host], ran)
    return not problems, problems


def _change(text: str, digest: str) -> Change | None:
    """The change of the folder, where RUNBOOK.md shows its commands."""
    try:
        change = replace(from_json(text), digest=digest)
    except (Refused, KeyError, TypeError, ValueError):  # of another release
        return None
    return change


def _missing(host: str, phase: str, values: Values, ran: list[Ran]) -> list[Problem]:
    """Commands that every run of this phase needs, and that no journal has."""
    lines = [r.line for r in ran if (r.host, r.verb, r.phase) == (host, "apply", phase)]
    every = [c for c in of(phase, values) if c.always]
    if every and not lines:
        return [Problem(f"{host}: the journal has no command of apply {phase}", severity="note")]
    needed = [c for c in every if not any(is_like(c, values, line) for line in lines)]
    hint = "a disk that is full keeps lines out of the journal"
    return [Problem(f"{host}: apply {phase} did not run: {shown(c, values)}", hint=hint) for c in needed]
