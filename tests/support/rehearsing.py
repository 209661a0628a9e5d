"""Runs `rehearse` to completion, and checks that it leaves nothing behind."""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from etcd_renumber.model.run import Run
from harness.paths import ROOT
from tests.support.ordinary import NOBODY, WHOEVER_TESTS, User, ordinary_user

EXAMPLE = ROOT / "out" / "three-masters"
RESULTS = ["COMMANDS.md", "REPORT.html", "REPORT.md", "run.json"]


def command(folder: Path, *words: str, user: User = WHOEVER_TESTS) -> list[str]:
    """Return the command line of a rehearsal."""
    return user.command("from etcd_renumber.cli.main import main; main()", "rehearse", str(folder), *words)


@contextmanager
def owned_by(folder: Path, user: User) -> Iterator[Path]:
    """Provide the folder, or a copy that a non-root user can write to. The results are copied back."""
    if not user.become:
        yield folder
        return
    with tempfile.TemporaryDirectory() as top:
        there = Path(top) / folder.name
        shutil.copytree(folder, there)
        for path in (Path(top), there, *there.rglob("*")):
            os.chown(path, NOBODY, NOBODY)
        yield there
        shutil.copytree(there / "rehearsal", folder / "rehearsal", dirs_exist_ok=True)


def rehearse(folder: Path, *words: str, ordinary: bool = False, expect: int = 0) -> tuple[Run, str]:
    """Run a rehearsal, require the expected exit status, and return its record and its output.

    Check that only the results remain.
    """
    before = machine()
    user = ordinary_user() if ordinary else WHOEVER_TESTS
    with owned_by(folder, user) as there:
        argv = command(there, *words, user=user)
        ran = subprocess.run(argv, capture_output=True, text=True, env=user.environment, check=False)
    said = ran.stdout + ran.stderr
    report = folder / "rehearsal" / "REPORT.md"
    assert ran.returncode == expect, said + (report.read_text() if report.exists() else "")
    assert sorted(p.name for p in (folder / "rehearsal").iterdir()) == RESULTS
    assert machine() == before
    run = last_rehearsal(folder)
    assert run is not None and run.passed is (expect == 0)
    return run, said


def machine() -> tuple[list[str], str]:
    """Return the machine's interfaces and mounts, which a rehearsal could leave behind."""
    return sorted(os.listdir("/sys/class/net")), Path("/proc/mounts").read_text()


def lines_of(run: Run) -> list[tuple[int, str, str]]:
    return [(d.line, d.host, d.what) for d in run.lines if d.line]


def hash_again(folder: Path) -> None:
    """Update the checksums to match the files."""
    for top in [*(folder / "hosts").iterdir(), folder]:
        if (top / SHA256SUMS).is_file():
            names = [line.split("  ", 1)[1] for line in (top / SHA256SUMS).read_text().splitlines()]
            rows = (f"{hashlib.sha256((top / n).read_bytes()).hexdigest()}  {n}\n" for n in names)
            (top / SHA256SUMS).write_text("".join(rows))


def edited(folder: Path, old: str, new: str) -> None:
    """Replace a text in every host's runbook, and update the checksums."""
    for runbook in folder.glob("hosts/*/runbook.sh"):
        text = runbook.read_text()
        assert text.count(old) == 1
        runbook.write_text(text.replace(old, new))
    hash_again(folder)
