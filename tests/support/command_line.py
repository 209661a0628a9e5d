"""Runs etcd-renumber and other programs in a subprocess, as a user does."""

import os
import re
import subprocess
import sys
from pathlib import Path

from etcd_renumber.assets import folder
from harness.paths import ROOT

EXAMPLE = folder("examples") / "three-masters"


def cli(*words: str, cwd: Path | None = None, given: str | None = None) -> tuple[int, str, str]:
    """Run etcd-renumber with `given` as its input. Return its exit status, stdout and stderr."""
    ran = subprocess.run(
        [sys.executable, "-c", "from etcd_renumber.cli.main import main; main()", *words],
        cwd=cwd,
        input=given,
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
    assert "Traceback" not in ran.stderr, ran.stderr
    assert "\x1b" not in ran.stdout + ran.stderr, "a pipe gets no colour"
    return ran.returncode, ran.stdout, ran.stderr


def codes(err: str, severity: str = "error") -> list[str]:
    """Return the code of each problem of this severity in terminal output."""
    return re.findall(rf"^{severity}: .* \[([a-z0-9-]+)\]$", err, re.MULTILINE)


def run(program: str, *words: object, expect: int = 0) -> str:
    """Run a program of this environment, and require the exit status `expect`. Return stderr followed by stdout."""
    env = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8"}
    ran = subprocess.run([program, *map(str, words)], env=env, input="", capture_output=True, text=True, check=False)
    assert ran.returncode == expect and "Traceback" not in ran.stderr, ran.stdout + ran.stderr
    return ran.stderr + ran.stdout
