"""Unpacks the files of earlier releases (see tests/data/releases/README.md), and runs today's commands."""

from __future__ import annotations

import re
import tarfile
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.model.problem import Refused
from harness.paths import ROOT

ARCHIVES = ROOT / "tests/data/releases"
VERSIONS = ("0.2.0", "0.3.0", "0.4.0")
# The cases with evidence from a lab cluster.
LAB_FOLDERS = (("0.4.0", "moved"), ("0.4.0", "recovered"))
# The cases whose runbooks have run to their end on real etcd.
FINISHED_FOLDERS = (*((version, "finished") for version in VERSIONS), *LAB_FOLDERS)


@dataclass(frozen=True)
class Result:
    """What a command has printed, and the codes of its problems."""

    stdout: str
    stderr: str
    codes: list[str]


@cache
def recorded_files(version: str) -> dict[str, tuple[bytes, int]]:
    """Return the content and the mode of each file, by path."""
    with tarfile.open(ARCHIVES / f"{version}.tar.xz") as tar:
        files = ((entry, tar.extractfile(entry)) for entry in tar)
        return {entry.name.removeprefix("./"): (file.read(), entry.mode) for entry, file in files if file}


def unpack(version: str, case: str, directory: Path) -> Path:
    """Write one recorded file or folder below `directory`, and return its path."""
    for name, (content, mode) in recorded_files(version).items():
        if f"{name}/".startswith(f"{case}/"):
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).write_bytes(content)
            (directory / name).chmod(mode)
    assert (directory / case).exists()
    return directory / case


def change_folder(version: str, case: str, directory: Path) -> Path:
    """Write a recorded case below `directory`, and return its change folder. The mapping is two levels above that."""
    (plan,) = unpack(version, case, directory).glob("**/out/*/change.json")
    return plan.parent


def run_command(status: int, *arguments: object, stdin: bytes | None = None) -> Result:
    """Run `etcd-renumber ARGUMENTS` in this process, and require this exit status."""
    invocation = CliRunner().invoke(app, [str(word) for word in arguments], input=stdin)
    if isinstance(invocation.exception, Refused):
        assert status == 2, invocation.exception.problems
        return Result(invocation.stdout, invocation.stderr, [problem.code for problem in invocation.exception.problems])
    if invocation.exception and not isinstance(invocation.exception, SystemExit):
        raise invocation.exception
    assert invocation.exit_code == status, invocation.output
    return Result(
        invocation.stdout,
        invocation.stderr,
        re.findall(r"(?m)^(?:error|warning|note): .* \[(\S+)\]$", invocation.stderr),
    )
