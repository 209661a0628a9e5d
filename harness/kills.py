"""Kills a step of the runbook repeatedly, one command later each time, until it completes."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from etcd_renumber.rehearsal.driver import KILL_SCRIPT, KILL_SCRIPT_ON_HOST, ChangeDriver, printed_commands
from etcd_renumber.rehearsal.lab.process import CommandResult

MAX_KILLS = 200
NEW_COMMAND_RULE = Path(__file__).with_name("kill_after_new_command.bash")
# This file must survive a reboot.
KILLED_COMMANDS_ON_HOST = "/root/killed-commands"


def kill_after_each_new_command(
    driver: ChangeDriver, host: str, *arguments: str, after_kill: Callable[[], None] = lambda: None
) -> tuple[int, CommandResult]:
    """Return the number of kills and the run that succeeded. `after_kill` is called after each kill.

    Each run is killed after the first command that no earlier run has completed, unless that is its last command.
    """
    script = KILL_SCRIPT.read_text(encoding="utf-8") + NEW_COMMAND_RULE.read_text(encoding="utf-8")
    # KILL_AFTER only switches the trap on.
    env = {"BASH_ENV": KILL_SCRIPT_ON_HOST, "KILL_AFTER": "1", "KILLED_COMMANDS": KILLED_COMMANDS_ON_HOST}
    driver.lab[host].write_text(KILLED_COMMANDS_ON_HOST, "")
    for kills in range(MAX_KILLS):
        driver.lab[host].write_text(KILL_SCRIPT_ON_HOST, script)
        result = driver.start(host, *arguments, env=env).wait(300)
        assert result.exit in (0, 137), result.text
        if result.exit == 0:
            return kills, result
        after_kill()
    raise AssertionError(f"{host} {' '.join(arguments)} does not end:\n{result.text}")


def kill_at_every_command(
    driver: ChangeDriver, host: str, *arguments: str, after_kill: Callable[[], None] = lambda: None
) -> tuple[int, CommandResult]:
    """Return the number of kills and the run that succeeded. `after_kill` is called after each kill.

    Some commands are repeated by every run. So a run that begins like an earlier one is killed one command later than
    that one. Two first commands count as equal if they differ only in numbers, such as ports.

    This passes over commands if a phase repeats its first command but skips later ones that are done. For such a phase,
    use `kill_after_each_new_command`.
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
