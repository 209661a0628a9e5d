"""An earlier commit of this checkout, for tables that put it beside today's."""

from __future__ import annotations

import subprocess
import tarfile
from pathlib import Path

from harness.paths import ROOT


def unpacked(commit: str, folder: Path) -> Path | None:
    """Its files, in a folder of their own below this one; None where git does not have it."""
    packed = subprocess.run(["git", "-C", ROOT, "archive", f"--output={folder}/before.tar", commit], check=False)
    if packed.returncode:
        return None
    with tarfile.open(folder / "before.tar") as archive:
        archive.extractall(folder / "before", filter="data")
    return folder / "before"
