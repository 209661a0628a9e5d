"""The folder rehearsal/ in a change folder. It contains every file that a rehearsal writes, even if it is killed."""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import FILE, FOLDER

# The subfolder for temporary and incomplete files. It is removed when the rehearsal ends.
SCRATCH = ".running"


@contextmanager
def scratch_folder(change_folder: Path) -> Iterator[Path]:
    """Lock the output folder and yield an empty scratch folder in it.

    All temporary files of this process go there until the block ends.
    Raises Refused if another rehearsal of this change folder is running, or if the folder is not writable.
    """
    output = change_folder / FOLDER
    try:
        output.mkdir(exist_ok=True)
        descriptor = os.open(output, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError as error:
        hint = "make this folder writable; the rehearsal writes its report there"
        raise Refused(Problem(f"{error.strerror}: {output}", hint=hint, code="report-folder-unwritable")) from None
    _lock(descriptor, output)
    previous_tempdir = tempfile.tempdir
    scratch = output / SCRATCH
    try:
        shutil.rmtree(scratch, ignore_errors=True)
        scratch.mkdir(mode=0o700)
        tempfile.tempdir = str(scratch)
        yield scratch
    finally:
        tempfile.tempdir = previous_tempdir
        shutil.rmtree(scratch, ignore_errors=True)
        os.close(descriptor)
        if not any(output.iterdir()):
            output.rmdir()


def _lock(descriptor: int, output: Path) -> None:
    """Lock the folder itself. The kernel releases the lock when this process ends, even if it is killed."""
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        fact = "another rehearsal of this folder is running"
        raise Refused(Problem(fact, str(output), hint="wait until it has finished", code="rehearsal-running")) from None


def write_results(scratch: Path, files: dict[str, str]) -> None:
    """Replace the results of an earlier rehearsal. Each file is replaced atomically, and run.json last."""
    for name in sorted(files, key=lambda name: name == FILE):
        temporary = scratch / name
        temporary.write_text(files[name], encoding="utf-8")
        os.replace(temporary, scratch.parent / name)
