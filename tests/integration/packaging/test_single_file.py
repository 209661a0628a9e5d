"""The executable of `make single-file` works on its own."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from tests.support.dist import build_single_file
from tests.support.release_archives import FINISHED_FOLDERS, change_folder

# Runs a command without a network, and with a home directory in which no program can run.
RESTRICTED = ["unshare", "-rmn", "sh", "-c", 'mount -t tmpfs -o noexec none "$HOME" && exec "$@"', "sh"]


@pytest.mark.slow
def test_it_needs_no_python_no_network_and_no_recent_glibc(tmp_path: Path) -> None:
    executable = build_single_file(tmp_path / "dist")
    subprocess.run(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=executable.parent, check=True)
    licences = executable.with_suffix(".LICENSES.txt").read_text()
    assert {"python", "openssl", "shellcheck", "pydantic"} <= set(re.findall(r"(?m)^======== (\S+)", licences))
    (tmp_path / "home").mkdir()
    # With this PYTHONHOME, no installed Python can start.
    env = {"PATH": os.defpath, "HOME": str(tmp_path / "home"), "TMPDIR": str(tmp_path), "PYTHONHOME": "/nonexistent"}

    def run(*arguments: str | Path) -> str:
        command = [*RESTRICTED, executable, *arguments]
        result = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stderr
        return result.stderr

    run("init", "e", "--example")
    assert "[shellcheck-missing]" not in run("render", "e")
    for version, case in FINISHED_FOLDERS:
        assert "[earlier-release]" in run("review", change_folder(version, case, tmp_path / version))

    (unpacked,) = tmp_path.glob("etcd-renumber-*")
    binaries = [*unpacked.glob("*/bin/python3"), *unpacked.rglob("*.so*")]
    versions = subprocess.check_output(["readelf", "--version-info", *binaries], text=True)
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", versions))) <= 17
