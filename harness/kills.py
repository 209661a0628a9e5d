"""Kills a step of the runbook repeatedly, one command later each time, until it completes."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable

from etcd_renumber.rehearsal.driver import ChangeDriver, printed_commands
from etcd_renumber.rehearsal.lab.process import CommandResult

MOST = 200


def killed_at_every_command(
    replica: ChangeDriver, host: str, *words: str, then: Callable[[], None] = lambda: None
) -> tuple[int, CommandResult]:
    """Return the number of kills and the run that succeeded. `then` is called after each kill.

    Some commands are repeated by every run. So a run that begins like an earlier one is killed one command later than
    that one. Two first commands count as equal if they differ only in numbers, such as ports.
    """
    begun, through = Counter[str](), 1
    for times in range(MOST):
        ran = replica.start_killed(host, *words, after=through).wait(300)
        assert ran.exit in (0, 137), ran.text
        if ran.exit == 0:
            return times, ran
        then()
        begins = re.sub(r"/etcd-renumber\.\w+|[0-9]", "", " ".join(printed_commands(ran)[:1]))
        begun[begins] += 1
        through = begun[begins]
    raise AssertionError(f"{host} {' '.join(words)} does not end:\n{ran.text}")
