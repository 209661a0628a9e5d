"""Compares the commands that a runbook has run with those that its phases declare, as `report` does."""

from __future__ import annotations

from etcd_renumber.model.change import Change
from etcd_renumber.planning.command_values import audited_hosts, rules_of
from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.lab.process import CommandResult

FORMER_NAMES = {"readdress": "reconnect", "settle": "move", "unbridge": "release"}


def strange(change: Change, host: str, words: tuple[str, ...], ran: CommandResult) -> list[str]:
    """Return the commands of this run that its phase does not declare, on the hosts that `report` audits."""
    audited = next((one for one in audited_hosts(change) if one.name == host), None)
    if audited is None or words[0] not in ("apply", "undo"):
        return []
    rules, verb, phase = rules_of(change, audited), words[0], FORMER_NAMES.get(words[1], words[1])
    return [line for line in printed_commands(ran) if not rules.allows(verb, phase, line, completed=ran.exit == 0)]
