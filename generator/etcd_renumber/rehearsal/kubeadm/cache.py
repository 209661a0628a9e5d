"""The lab's cache on disk: node images, container images and saved clusters."""

from __future__ import annotations

import fcntl
import shutil
from collections.abc import Callable
from pathlib import Path

from etcd_renumber.rehearsal.binaries import go_build


def directory() -> Path:
    """Return the cache directory. Only root can enter it, because it contains setuid programs and keys."""
    path = go_build.cache().parent / "lab"
    path.mkdir(mode=0o700, parents=True, exist_ok=True)
    return path


def entry(name: str, fill: Callable[[Path], None]) -> Path:
    """Return the directory `name`. If it is missing, call `fill` with an empty directory that then gets this name.

    An entry is complete or absent, even if several processes request it or one of them is killed.
    """
    path = directory() / name
    partial = path.with_name(f".{name}.partial")
    with open(path.with_name(f".{name}.lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir()
            try:
                fill(partial)
                partial.rename(path)
            finally:
                shutil.rmtree(partial, ignore_errors=True)
    return path


def remove(name: str) -> None:
    """Remove an entry if it exists."""
    shutil.rmtree(directory() / name, ignore_errors=True)
