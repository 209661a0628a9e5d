"""Unpacks an earlier commit of this checkout, for tables that compare it with the current code."""

from __future__ import annotations

import subprocess
import tarfile
from pathlib import Path

from harness.paths import ROOT


def unpack_commit(commit: str, folder: Path) -> Path | None:
    """Unpack the commit into a new subfolder and return that. Return None if git does not have the commit."""
    result = subprocess.run(["git", "-C", ROOT, "archive", f"--output={folder}/before.tar", commit], check=False)
    if result.returncode:
        return None
    with tarfile.open(folder / "before.tar") as archive:
        archive.extractall(folder / "before", filter="data")
    return folder / "before"
