"""Provides a non-root user for tests, with a checkout and a Python that this user can read and run."""

from __future__ import annotations

import atexit
import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import pytest

from harness.paths import ROOT

NOBODY = 65534
# setpriv still has root's rights when it searches for its program. The shell that it starts does not.
BECOME = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "sh", "-c", 'exec "$0" "$@"')
CHECKOUT_PARTS = ("generator", "templates", "tests", "harness", "examples", "pyproject.toml")
PACKAGES = tuple(p for p in sys.path if p.endswith("site-packages"))


@dataclass(frozen=True)
class User:
    """A user who runs the tool. `become` is the prefix of each command, and `root` is the checkout."""

    become: tuple[str, ...]
    python: str
    root: Path
    packages: tuple[str, ...]

    def command(self, program: str, *arguments: str) -> list[str]:
        """Return the command that runs a Python program as this user."""
        return [*self.become, self.python, "-c", program, *arguments]

    @property
    def environment(self) -> dict[str, str]:
        return os.environ | {
            "PYTHONPATH": os.pathsep.join([str(self.root), str(self.root / "generator"), *self.packages])
        }

    def etcd(self, minor: str) -> Path:
        """Return the folder of this etcd version in the checkout's cache."""
        return self.root / ".cache" / "etcd" / minor


CURRENT_USER = User((), sys.executable, ROOT, PACKAGES)


@cache
def non_root_user() -> User:
    """Return the current user, or a non-root user if the tests run as root.

    The test fails if no program can be started as another user.
    """
    if os.geteuid():
        return CURRENT_USER
    for python in (sys.executable, "/usr/bin/python3"):
        if _can_start(user := User(BECOME, python, ROOT, PACKAGES)):
            return user
    root, packages = _copy_checkout()
    for python in ("/usr/bin/python3", os.path.realpath(sys.executable)):
        if _can_start(user := User(BECOME, python, root, packages)):
            return user
    pytest.fail("no Python 3.10 or newer here that an ordinary user can start", pytrace=False)


def _can_start(user: User) -> bool:
    program = "import sys, yaml, typer, etcd_renumber.cli.main, tests.conftest; sys.exit(sys.version_info < (3, 10))"
    command = user.command(program)
    return subprocess.run(command, cwd="/", capture_output=True, env=user.environment, check=False).returncode == 0


def _copy_checkout() -> tuple[Path, tuple[str, ...]]:
    """Provide a world-readable copy of the parts of the checkout and its environment that a rehearsal needs."""
    directory = Path(tempfile.mkdtemp(prefix="etcd-renumber-tests."))
    atexit.register(shutil.rmtree, directory, ignore_errors=True)
    for name in (*CHECKOUT_PARTS, ".cache/etcd"):
        source, target = ROOT / name, directory / "checkout" / name
        if source.is_dir():
            shutil.copytree(source, target, symlinks=True, ignore=shutil.ignore_patterns("__pycache__", "*.lock"))
        elif source.exists():
            shutil.copy(source, target)
    packages = []
    for number, folder in enumerate(PACKAGES):
        packages.append(str(directory / f"packages{number}"))
        shutil.copytree(folder, packages[-1], symlinks=True, ignore=shutil.ignore_patterns("__pycache__"))
    subprocess.run(["chmod", "-R", "a+rX", directory], check=True)
    return directory / "checkout", tuple(packages)
