"""Writes several change folders so that either all of them or none of them appear.

Each folder stays a hidden draft until the last one has been rendered.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from etcd_renumber.artifacts.files import SHA256SUMS, mode_of, read_checksums
from etcd_renumber.artifacts.folder_writer import check_writable, write_folder
from etcd_renumber.model.problem import refuse_os_errors


@contextmanager
def drafts_folder(out: Path) -> Iterator[Path]:
    """Yield a hidden folder for drafts on the file system of `out`, and remove it afterwards.

    If `out` was created here and is still empty, it is removed too.
    """
    is_new = not out.exists()
    with refuse_os_errors(out, "choose another folder with -o"):
        out.mkdir(parents=True, exist_ok=True)
        drafts = tempfile.TemporaryDirectory(prefix=".drafts-", dir=out)
    try:
        yield Path(drafts.name)
    finally:
        drafts.cleanup()
        if is_new:
            with suppress(OSError):
                out.rmdir()


def write_draft(draft: Path, folder: Path, files: dict[str, str], digest: str) -> None:
    """Write the files for `folder` into `draft`. Raises Refused in the same cases as `write_folder`."""
    with refuse_os_errors(folder, "fix the cause and render again; nothing was written"):
        check_writable(folder, files, digest)
        for subfolder in sorted({os.path.dirname(name) for name in files}):
            os.makedirs(f"{draft}/{subfolder}")
        for name, text in files.items():
            with open(f"{draft}/{name}", "xb") as file:
                file.write(text.encode())
                os.fchmod(file.fileno(), mode_of(name))


def install_draft(draft: Path, folder: Path, digest: str) -> str:
    """Move a draft to its folder, and return "new", "changed" or "unchanged". Raises Refused if that fails.

    A new folder appears with one rename. An existing folder keeps the files that people have added.
    """
    with refuse_os_errors(folder, "fix the cause and render again"):
        if not folder.exists():
            draft.rename(folder)
            return "new"
        names = [SHA256SUMS, *(name for name, _ in read_checksums(draft))]
        files = {name: (draft / name).read_bytes().decode() for name in names}
    summary = write_folder(folder, files, digest)
    return "changed" if summary.added or summary.changed or summary.removed else "unchanged"
