"""Runs a command in a terminal of its own, and types answers at its prompts."""

from __future__ import annotations

import os
import re
import select
import subprocess
from collections.abc import Mapping, Sequence

# Examples: "Password for ssh and sudo on master1: " and "Recover the cluster? [y/N]: "
PROMPT = re.compile(r"(Password for .*|\[y/N\]): \Z")


def run_in_terminal(
    command: Sequence[object], answers: Sequence[str], env: Mapping[str, str], seconds: float = 120
) -> tuple[int, str]:
    """Return the exit status and the output. There must be exactly one prompt for each answer."""
    terminal, device = os.openpty()
    remaining, output = list(answers), ""
    argv = ["setsid", "--ctty", *map(str, command)]
    with subprocess.Popen(argv, stdin=device, stdout=device, stderr=device, env=env) as process:
        os.close(device)
        try:
            while text := _read(terminal, seconds):
                output += text
                if PROMPT.search(output):
                    assert remaining, f"unexpected prompt:\n{output}"
                    os.write(terminal, f"{remaining.pop(0)}\n".encode())
            assert not remaining, f"too few prompts:\n{output}"
            return process.wait(10), output
        finally:
            os.close(terminal)
            process.kill()


def _read(terminal: int, seconds: float) -> str:
    """Return the next output, or "" after a timeout or once the terminal is closed."""
    try:
        return (
            os.read(terminal, 65536).decode(errors="replace") if select.select([terminal], [], [], seconds)[0] else ""
        )
    except OSError:
        return ""
