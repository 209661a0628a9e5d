"""Reads the files of a change folder, and checks them against its SHA256SUMS."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from etcd_renumber.artifacts.files import CHANGE_JSON, SHA256SUMS
from etcd_renumber.inputs import limits
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem, Refused

# These subfolders are added after rendering, so SHA256SUMS does not list their files.
NOT_RENDERED = ("evidence", "rehearsal", "signatures")
# A folder that is copied to hosts: hosts/master1/, workers/ or apiservers/
HOST_FOLDER = r"(?:hosts/[^/]+|workers|apiservers)/"
RENDER_AGAIN = "do not use this folder; render it again"


def require_change_folder(folder: Path) -> None:
    """Raise Refused unless this is a change folder. The hint names a change folder above or below it, if any."""
    folders_above = [parent for parent in folder.resolve().parents[:2] if (parent / CHANGE_JSON).is_file()]
    if (folder / SHA256SUMS).is_file() and ((folder / CHANGE_JSON).exists() or not folders_above):
        return
    candidates = [os.path.relpath(parent) for parent in folders_above]
    if not candidates:
        candidates = sorted(str(path.parent) for path in folder.glob(f"*/{CHANGE_JSON}"))
    suggestion = " or ".join(candidates) or "out/CLUSTER, which `render` writes"
    hint = f"use the folder that contains RUNBOOK.md: {suggestion}"
    raise Refused(Problem("this is not a change folder", str(folder), hint=hint, code="not-a-change-folder"))


def verify_checksums(folder: Path) -> list[Problem]:
    """Report each altered, missing or unlisted file, according to the SHA256SUMS of the folder and of each host.

    Raises Refused if this is not a change folder.
    """
    require_change_folder(folder)
    files, problems = read_rendered_files(folder)
    problems += check_checksums(files)
    for name in sorted(files):
        if re.fullmatch(HOST_FOLDER + SHA256SUMS, name):
            problems += check_checksums(files, name.removesuffix(SHA256SUMS))
    return prefix_places(folder, problems)


def read_rendered_files(folder: Path) -> tuple[dict[str, str], list[Problem]]:
    """Return the text of every rendered file by its path in the folder. Links are not followed.

    Raises Refused if the files are too large.
    """
    files: dict[str, str] = {}
    problems = []
    size = 0
    for path in sorted(folder.rglob("*")):
        name = path.relative_to(folder).as_posix()
        if name.split("/")[0] in NOT_RENDERED:
            continue
        if path.is_symlink():
            hint = "replace it with a regular file; a change folder must not contain links"
            problems.append(folder_error("symbolic-link", "this is a symbolic link", name, hint))
        elif path.is_file():
            size += path.stat().st_size
            if size > limits.FOLDER_BYTES:
                raise limits.too_large(limits.FOLDER_BYTES, str(path), RENDER_AGAIN)
            try:
                files[name] = path.read_bytes().decode()
            except (OSError, UnicodeDecodeError):
                problems.append(folder_error("unreadable-file", "this file cannot be read as UTF-8 text", name))
    return files, problems


def check_checksums(files: dict[str, str], prefix: str = "") -> Iterator[Problem]:
    """Compare the files below `prefix` with the SHA256SUMS there. `prefix` is "" or a host's folder."""
    listed_paths = {prefix + SHA256SUMS}
    for line in files.get(prefix + SHA256SUMS, "").splitlines():
        checksum, _, name = line.partition("  ")
        path = prefix + name
        listed_paths.add(path)
        if path not in files:
            yield folder_error("listed-file-missing", "this file is listed in SHA256SUMS but does not exist", path)
        elif sha256(files[path].encode()) != checksum:
            yield folder_error(
                "checksum-mismatch", "the checksum of this file differs from the one in SHA256SUMS", path
            )
    for path in files:
        if path.startswith(prefix) and path not in listed_paths:
            is_for_host = re.match(HOST_FOLDER, path)
            hint = "remove it; it would be copied to the host" if is_for_host else "remove it, or move it to evidence/"
            yield folder_error("unlisted-file", "this file is not listed in SHA256SUMS", path, hint)


def prefix_places(folder: Path, problems: list[Problem]) -> list[Problem]:
    """Prefix each place with the folder. A file that two SHA256SUMS list is reported once."""
    return [replace(problem, place=str(folder / problem.place)) for problem in dict.fromkeys(problems)]


def folder_error(code: str, fact: str, place: str, hint: str = RENDER_AGAIN) -> Problem:
    """Return an error in a change folder. The default hint is to render the folder again."""
    return Problem(fact, place, hint=hint, code=code)
