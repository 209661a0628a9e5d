"""What a runbook has carried out against the commands that RUNBOOK.md shows: `report` would name the same lines."""

from __future__ import annotations

from etcd_renumber.change_folder.rendering.page import values_of
from etcd_renumber.methods.commands import is_on_the_page
from etcd_renumber.model.change import Change
from etcd_renumber_rehearsal.replica import commands
from etcd_renumber_rehearsal.testbed.process import Ran

FORMERLY = {"readdress": "reconnect", "settle": "move", "unbridge": "release"}  # names that phases had once


def strange(change: Change, host: str, words: tuple[str, ...], ran: Ran) -> list[str]:
    """Commands of this run that are not on the page. None where the page has no commands."""
    member = next((m for m in change.cluster.mapping.members if m.name == host), None)
    if member is None or words[0] not in ("apply", "undo"):
        return []
    verb, phase = words[0], FORMERLY.get(words[1], words[1])
    values = values_of(change, member)
    return [line for line in commands(ran) if not is_on_the_page(phase, values, line, verb, done=ran.exit == 0)]
