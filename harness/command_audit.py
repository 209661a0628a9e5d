"""Checks the result of a runbook, and compares its commands with those that its phases declare, as `report` does."""

from __future__ import annotations

import re

from etcd_renumber.model.change import Change
from etcd_renumber.planning.command_values import audited_hosts, rules_of
from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.lab.process import CommandResult

FORMER_NAMES = {"readdress": "reconnect", "settle": "move", "unbridge": "release"}
# A `$(...)` that fails with such an error is empty, which often means "none". No exit status shows the error.
BASH_ERROR = re.compile(r"unbound variable|syntax error|bad substitution|ambiguous redirect|division by 0")


def check_runbook_result(
    change: Change, host: str, arguments: tuple[str, ...], result: CommandResult, expect: int
) -> None:
    """Require this exit status, no error of bash, and only declared commands. A failure shows the output."""
    assert result.exit == expect, f"{host}: {' '.join(arguments)}: exit {result.exit}, not {expect}\n{result.text}"
    assert not BASH_ERROR.search(result.text), result.text
    assert undeclared_commands(change, host, arguments, result) == [], "the phase does not declare these commands"


def undeclared_commands(change: Change, host: str, arguments: tuple[str, ...], result: CommandResult) -> list[str]:
    """Return the commands of this run that its phase does not declare, on the hosts that `report` audits."""
    audited = next((candidate for candidate in audited_hosts(change) if candidate.name == host), None)
    if audited is None or arguments[0] not in ("apply", "undo"):
        return []
    rules, verb, phase = rules_of(change, audited), arguments[0], FORMER_NAMES.get(arguments[1], arguments[1])
    return [
        line for line in printed_commands(result) if not rules.allows(verb, phase, line, completed=result.exit == 0)
    ]
