"""Builds the files of a release."""

import platform
import subprocess
import sys
from pathlib import Path

from harness.paths import ROOT


def build_dist(folder: Path, umask: int = -1, target: str = "dist") -> Path:
    """Run `make dist` into this folder, with the packages of this environment."""
    command = ["make", "-o", ".venv/made", target, f"BIN={Path(sys.executable).parent}", f"DIST={folder}"]
    subprocess.run(command, cwd=ROOT, umask=umask, check=True)
    return folder


def build_single_file(folder: Path) -> Path:
    """Run `make single-file` into this folder, and return the executable."""
    return build_dist(folder, target="single-file") / f"etcd-renumber-linux-{platform.machine()}"
