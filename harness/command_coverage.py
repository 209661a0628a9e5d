"""Records which of the library's commands some test has run."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

from etcd_renumber.rehearsal.driver import ChangeDriver
from harness.paths import TEMPLATES

LISTENER, THERE, NOTES = Path(__file__).with_name("command_coverage.bash"), "/run/run_lines.bash", "/run/run_lines"
ON_A_HOST = {"BASH_ENV": THERE, "RUN_LINES": NOTES}
COMMAND = re.compile(r"run(_to_file|_and_ignore_failure)? ")
# The lines of the bash library that the tests of this process have run.
seen: set[str] = set()


def bash(folder: Path, *words: str | Path, seconds: float) -> subprocess.CompletedProcess[str]:
    """Run bash with these arguments on this machine, outside any test host. The coverage notes go to `folder`."""
    notes = folder / "run_lines"
    env = os.environ | {"BASH_ENV": str(LISTENER), "RUN_LINES": str(notes)}
    # bash cannot trap a signal that was ignored when it started, as SIGHUP is under nohup.
    argv = ["env", "--default-signal=HUP,INT", "bash", *words]
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=seconds, env=env)
    note(notes)
    return done


def listen(replica: ChangeDriver) -> None:
    """Copy the listener to every host. The hosts must be up."""
    for name in [*(m.name for m in replica.planned_members), *replica.non_members]:
        replica[name].write_text(THERE, LISTENER.read_text())


def collect(replica: ChangeDriver) -> None:
    """Read the notes of every host, before the hosts are removed."""
    for name in [*(m.name for m in replica.planned_members), *replica.non_members]:
        note(replica[name].path(NOTES))


def note(notes: Path) -> None:
    if not notes.exists():
        return
    for place in set(notes.read_text().split()):
        name, _, number = place.partition(":")
        if (file := TEMPLATES / "lib" / Path(name).name).is_file():
            seen.add(joined(file.read_text())[int(number)])


def joined(text: str) -> dict[int, str]:
    """Return the lines by number, starting at 1.

    Lines that a backslash joins appear whole under each of their numbers.
    """
    found: dict[int, str] = {}
    begun: list[int] = []
    for number, line in enumerate(text.splitlines(), 1):
        whole = (found[begun[0]].removesuffix("\\") if begun else "") + line.strip()
        begun.append(number)
        found |= dict.fromkeys(begun, whole)
        if not line.endswith("\\"):
            begun = []
    return found


def wanted() -> set[str]:
    """Return every line of the library that runs a command."""
    lines = (line for file in TEMPLATES.glob("lib/*.sh") for line in joined(file.read_text()).values())
    return {line for line in lines if COMMAND.match(line)}


def write(folder: Path, *, append: bool) -> str:
    """Write the lists of commands that tests have and have not run, and return a summary.

    `append`: also count the commands of an earlier test run.
    """
    done, left = folder / "carried-out.txt", folder / "not-carried-out.txt"
    folder.mkdir(parents=True, exist_ok=True)
    lines = seen | set(done.read_text().splitlines() if append and done.exists() else ())
    every = wanted()
    done.write_text("".join(f"{line}\n" for line in sorted(every & lines)))
    left.write_text("".join(f"{line}\n" for line in sorted(every - lines)))
    shown = os.path.relpath(left)
    return f"{len(every - lines)} of the {len(every)} commands in the runbooks were run by no test; they are listed in {shown}"
