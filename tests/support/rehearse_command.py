"""Runs `rehearse` to completion, and checks that it leaves nothing behind."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Change
from etcd_renumber.model.run import Run
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from harness.paths import ROOT
from harness.versions import used_versions
from tests.support.checksums import update_all_checksums
from tests.support.cluster_facts import write_cluster
from tests.support.non_root_user import CURRENT_USER, NOBODY, User, non_root_user

RENDERED_EXAMPLE = ROOT / "out" / "three-masters"
RESULTS = ["COMMANDS.md", "REPORT.html", "REPORT.md", "run.json"]


def render_cluster_move(tmp: Path) -> tuple[Change, Path]:
    """Render a move of the whole cluster. Return its plan and its change folder."""
    change = plan(load(write_cluster(tmp)))
    write_folder(tmp / "out/prod", render(change), change.digest)
    return change, tmp / "out/prod"


def rehearse_argv(folder: Path, *arguments: str, user: User = CURRENT_USER) -> list[str]:
    """Return the command line of a rehearsal."""
    return user.command("from etcd_renumber.cli.main import main; main()", "rehearse", str(folder), *arguments)


@contextmanager
def owned_by(folder: Path, user: User) -> Iterator[Path]:
    """Provide the folder, or a copy that a non-root user can write to. The results are copied back."""
    if not user.become:
        yield folder
        return
    with tempfile.TemporaryDirectory() as directory:
        copy = Path(directory) / folder.name
        shutil.copytree(folder, copy)
        for path in (Path(directory), copy, *copy.rglob("*")):
            os.chown(path, NOBODY, NOBODY)
        yield copy
        # A rehearsal that was refused has no results. The caller reports its output.
        if (copy / "rehearsal").is_dir():
            shutil.copytree(copy / "rehearsal", folder / "rehearsal", dirs_exist_ok=True)


def rehearse(folder: Path, *arguments: str, non_root: bool = False, expect: int = 0) -> tuple[Run, str]:
    """Run a rehearsal, require the expected exit status, and return its record and its output.

    Check that only the results remain.
    """
    before = interfaces_and_mounts()
    user = non_root_user() if non_root else CURRENT_USER
    with owned_by(folder, user) as owned_folder:
        argv = rehearse_argv(owned_folder, *arguments, user=user)
        result = subprocess.run(argv, capture_output=True, text=True, env=user.environment, check=False)
    output = result.stdout + result.stderr
    report = folder / "rehearsal" / "REPORT.md"
    assert result.returncode == expect, output + (report.read_text() if report.exists() else "")
    assert sorted(p.name for p in (folder / "rehearsal").iterdir()) == RESULTS
    assert interfaces_and_mounts() == before
    run = last_rehearsal(folder)
    assert run is not None and run.passed is (expect == 0)
    used_versions.append(f"etcd {run.versions['etcd'].partition(':')[0]}")
    if run.control_plane:
        used_versions.append(f"Kubernetes {run.control_plane.kubernetes}")
    return run, output


def interfaces_and_mounts() -> tuple[list[str], str]:
    """Return the machine's interfaces and mounts, which a rehearsal could leave behind."""
    return sorted(os.listdir("/sys/class/net")), Path("/proc/mounts").read_text()


def steps_of(run: Run) -> list[tuple[int, str, str]]:
    return [(step.line, step.host, step.what) for step in run.lines if step.line]


def edit_runbooks(folder: Path, old: str, new: str) -> None:
    """Replace a text in every host's runbook, and update the checksums."""
    for runbook in folder.glob("hosts/*/runbook.sh"):
        text = runbook.read_text()
        assert text.count(old) == 1
        runbook.write_text(text.replace(old, new))
    update_all_checksums(folder)
