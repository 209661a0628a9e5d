"""Kills a step of the runbook repeatedly, one command later each time, until it completes."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from etcd_renumber.rehearsal.driver import KILL_SCRIPT, KILL_SCRIPT_ON_HOST, ChangeDriver
from etcd_renumber.rehearsal.lab.process import CommandResult

MAX_KILLS = 200
NEW_COMMAND_RULE = Path(__file__).with_name("kill_after_new_command.bash")
# This file must survive a reboot.
KILLED_COMMANDS_ON_HOST = "/root/killed-commands"


def kill_at_every_command(
    driver: ChangeDriver, host: str, *arguments: str, after_kill: Callable[[], None] = lambda: None
) -> tuple[int, CommandResult]:
    """Kill `runbook.sh ARGUMENTS` on a host of the driver. See `kill_until_complete`."""
    return kill_until_complete(
        lambda path, text: driver.lab[host].write_text(path, text),
        lambda env: driver.start(host, *arguments, env=env).wait(300),
        after_kill,
    )


def kill_until_complete(
    write_on_host: Callable[[str, str], object],
    run_with_env: Callable[[dict[str, str]], CommandResult],
    after_kill: Callable[[], None] = lambda: None,
) -> tuple[int, CommandResult]:
    """Return the number of kills and the run that succeeded. `after_kill` is called after each kill.

    Each run is killed after the first command that no earlier run has completed, unless that is its last command.
    Counting commands would pass over some, because a run repeats some commands and skips others.
    """
    script = KILL_SCRIPT.read_text(encoding="utf-8") + NEW_COMMAND_RULE.read_text(encoding="utf-8")
    # KILL_AFTER only switches the trap on.
    env = {"BASH_ENV": KILL_SCRIPT_ON_HOST, "KILL_AFTER": "1", "KILLED_COMMANDS": KILLED_COMMANDS_ON_HOST}
    write_on_host(KILLED_COMMANDS_ON_HOST, "")
    for kills in range(MAX_KILLS):
        write_on_host(KILL_SCRIPT_ON_HOST, script)
        result = run_with_env(env)
        assert result.exit in (0, 137), result.text
        if result.exit == 0:
            return kills, result
        after_kill()
    raise AssertionError(f"the phase does not end:\n{result.text}")
