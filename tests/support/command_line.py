"""Runs etcd-renumber and other programs in a subprocess, as a user does."""

import os
import re
import subprocess
import sys
from pathlib import Path

from harness.paths import ROOT


def cli(*arguments: str, cwd: Path | None = None, stdin: str | None = None) -> tuple[int, str, str]:
    """Run etcd-renumber with `stdin` as its input. Return its exit status, stdout and stderr."""
    result = subprocess.run(
        [sys.executable, "-c", "from etcd_renumber.cli.main import main; main()", *arguments],
        cwd=cwd,
        input=stdin,
        capture_output=True,
        encoding="utf-8",
        check=False,
        env={
            "PATH": "/usr/bin:/bin",
            "PYTHONPATH": str(ROOT / "generator"),
            "COLUMNS": "40",
            "LC_ALL": "C.UTF-8",
        },
    )
    assert "Traceback" not in result.stderr, result.stderr
    assert "\x1b" not in result.stdout + result.stderr, "a pipe gets no colour"
    return result.returncode, result.stdout, result.stderr


def codes(err: str, severity: str = "error") -> list[str]:
    """Return the code of each problem of this severity in terminal output."""
    return re.findall(rf"^{severity}: .* \[([a-z0-9-]+)\]$", err, re.MULTILINE)


def run(program: str, *arguments: object, expect: int = 0) -> str:
    """Run a program of this environment, and require the exit status `expect`. Return stderr followed by stdout."""
    env = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8"}
    result = subprocess.run(
        [program, *map(str, arguments)], env=env, input="", capture_output=True, text=True, check=False
    )
    assert result.returncode == expect and "Traceback" not in result.stderr, result.stdout + result.stderr
    return result.stderr + result.stdout
