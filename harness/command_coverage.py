"""Records which of the library's commands some test has run."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

from etcd_renumber.rehearsal.driver import ChangeDriver
from harness.paths import TEMPLATES

LISTENER, LISTENER_ON_HOST, LOG_ON_HOST = (
    Path(__file__).with_name("command_coverage.bash"),
    "/run/run_lines.bash",
    "/run/run_lines",
)
HOST_ENVIRONMENT = {"BASH_ENV": LISTENER_ON_HOST, "RUN_LINES": LOG_ON_HOST}
COMMAND = re.compile(r"run(_to_file|_and_ignore_failure)? ")
# The lines of the bash library that the tests of this process have run.
covered_lines: set[str] = set()


def run_bash(folder: Path, *arguments: str | Path, seconds: float) -> subprocess.CompletedProcess[str]:
    """Run bash with these arguments on this machine, outside any test host. The coverage log goes to `folder`."""
    log = folder / "run_lines"
    env = os.environ | {"BASH_ENV": str(LISTENER), "RUN_LINES": str(log)}
    # bash cannot trap a signal that was ignored when it started, as SIGHUP is under nohup.
    argv = ["env", "--default-signal=HUP,INT", "bash", *arguments]
    result = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=seconds, env=env)
    read_log(log)
    return result


def install_listener(driver: ChangeDriver) -> None:
    """Copy the listener to every host. The hosts must be up."""
    for name in [*(m.name for m in driver.planned_members), *driver.non_members]:
        driver[name].write_text(LISTENER_ON_HOST, LISTENER.read_text())


def read_host_logs(driver: ChangeDriver) -> None:
    """Read the log of every host, before the hosts are removed."""
    for name in [*(m.name for m in driver.planned_members), *driver.non_members]:
        read_log(driver[name].path(LOG_ON_HOST))


def read_log(log: Path) -> None:
    if not log.exists():
        return
    for location in set(log.read_text().split()):
        name, _, number = location.partition(":")
        if (file := TEMPLATES / "lib" / name.rpartition("/lib/")[2].lstrip("/")).is_file():
            covered_lines.add(logical_lines(file.read_text())[int(number)])


def logical_lines(text: str) -> dict[int, str]:
    """Return the lines by number, starting at 1.

    Lines that a backslash joins appear whole under each of their numbers.
    """
    lines: dict[int, str] = {}
    continued: list[int] = []
    for number, line in enumerate(text.splitlines(), 1):
        joined = (lines[continued[0]].removesuffix("\\") if continued else "") + line.strip()
        continued.append(number)
        lines |= dict.fromkeys(continued, joined)
        if not line.endswith("\\"):
            continued = []
    return lines


def command_lines() -> set[str]:
    """Return every line of the library that runs a command."""
    lines = (line for file in TEMPLATES.glob("lib/**/*.sh") for line in logical_lines(file.read_text()).values())
    return {line for line in lines if COMMAND.match(line)}


def write_report(folder: Path, *, append: bool) -> str:
    """Write the lists of commands that tests have and have not run, and return a summary.

    `append`: also count the commands of an earlier test run.
    """
    covered_file, uncovered_file = folder / "carried-out.txt", folder / "not-carried-out.txt"
    folder.mkdir(parents=True, exist_ok=True)
    lines = covered_lines | set(covered_file.read_text().splitlines() if append and covered_file.exists() else ())
    commands = command_lines()
    covered_file.write_text("".join(f"{line}\n" for line in sorted(commands & lines)))
    uncovered_file.write_text("".join(f"{line}\n" for line in sorted(commands - lines)))
    relative_path = os.path.relpath(uncovered_file)
    return (
        f"{len(commands - lines)} of the {len(commands)} commands in the runbooks were run by no test; "
        f"they are listed in {relative_path}"
    )
