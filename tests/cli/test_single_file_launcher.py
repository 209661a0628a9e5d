"""The start of the single file unpacks its archive safely. A shell script takes the place of Python."""

import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from single_file.executable import pack_executable

PRIVATE = f"etcd-renumber-{os.geteuid()}"


@pytest.fixture(autouse=True)
def executable(tmp_path: Path) -> Path:
    for name in ("tree", "tree/bin", "my home", "temporary"):
        (tmp_path / name).mkdir(0o755)
    (tmp_path / "tree/bin/python3").write_text('#!/bin/sh\nshift\nprintf "%s\\n" "$@"\numask\ncat "$1" -\nexit 7\n')
    (tmp_path / "tree/bin/etcd-renumber").write_text("program\n")
    (tmp_path / "tool").write_bytes(pack_executable(tmp_path / "tree"))
    return tmp_path / "tool"


def start(root: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    env = {"PATH": os.defpath, "HOME": str(root / "my home"), "TMPDIR": str(root / "temporary")}
    command = ["sh", "tool", *arguments]
    return subprocess.run(command, cwd=root, env=env, umask=0o002, input="input", capture_output=True, text=True)


def started_program(root: Path) -> Path:
    result = start(root)
    assert (result.returncode, result.stderr) == (7, "")
    return Path(result.stdout.splitlines()[0])


def test_the_program_gets_the_arguments_the_umask_and_the_input(tmp_path: Path) -> None:
    assert start(tmp_path, "a b", "", "*").stdout.splitlines()[1:] == ["a b", "", "*", "0002", "program", "input"]


def test_concurrent_starts_share_one_private_copy(tmp_path: Path) -> None:
    with ThreadPoolExecutor(4) as pool:
        (program,) = set(pool.map(started_program, [tmp_path] * 4))
    assert program.parents[2] == tmp_path / "my home/.cache" / PRIVATE
    assert program.parents[2].stat().st_mode & 0o777 == 0o700
    os.utime(program, (0, 0))
    assert started_program(tmp_path).stat().st_mtime == 0, "it was unpacked again"


def test_a_removed_or_emptied_file_is_restored(tmp_path: Path) -> None:
    started_program(tmp_path).unlink()
    started_program(tmp_path).write_text("")
    assert started_program(tmp_path).read_text() == "program\n"


@pytest.mark.parametrize("name", ["my home", "my home/.cache", f"my home/.cache/{PRIVATE}"])
def test_a_copy_that_others_could_replace_is_not_used(name: str, tmp_path: Path) -> None:
    started_program(tmp_path)
    (tmp_path / name).chmod(0o770)
    (tmp_path / "temporary").chmod(0o1777)
    assert started_program(tmp_path).parents[2] == tmp_path / "temporary" / PRIVATE


def test_without_a_safe_directory_nothing_is_unpacked(tmp_path: Path) -> None:
    (tmp_path / "my home").chmod(0o777)
    (tmp_path / "temporary" / PRIVATE).symlink_to(tmp_path)
    result = start(tmp_path)
    assert result.returncode == 2 and "[no-private-directory]" in result.stderr
    assert list(tmp_path.rglob("files")) == []


def test_an_incomplete_download_is_refused(executable: Path, tmp_path: Path) -> None:
    executable.write_bytes(executable.read_bytes()[:-1])
    result = start(tmp_path)
    assert result.returncode == 2 and "[damaged-program]" in result.stderr
