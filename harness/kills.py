"""Kills a step of the runbook repeatedly, one command later each time, until it completes."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable

from etcd_renumber.rehearsal.driver import ChangeDriver, printed_commands
from etcd_renumber.rehearsal.lab.process import CommandResult

MAX_KILLS = 200


def kill_at_every_command(
    driver: ChangeDriver, host: str, *arguments: str, after_kill: Callable[[], None] = lambda: None
) -> tuple[int, CommandResult]:
    """Return the number of kills and the run that succeeded. `after_kill` is called after each kill.

    Some commands are repeated by every run. So a run that begins like an earlier one is killed one command later than
    that one. Two first commands count as equal if they differ only in numbers, such as ports.
    """
    first_commands, allowed = Counter[str](), 1
    for kills in range(MAX_KILLS):
        result = driver.start_killed(host, *arguments, after=allowed).wait(300)
        assert result.exit in (0, 137), result.text
        if result.exit == 0:
            return kills, result
        after_kill()
        first_command = re.sub(r"/etcd-renumber\.\w+|[0-9]", "", " ".join(printed_commands(result)[:1]))
        first_commands[first_command] += 1
        allowed = first_commands[first_command]
    raise AssertionError(f"{host} {' '.join(arguments)} does not end:\n{result.text}")
