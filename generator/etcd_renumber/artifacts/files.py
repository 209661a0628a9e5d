"""Writes single files atomically, and reads the SHA256SUMS of a rendered folder."""

from __future__ import annotations

import os
import re
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused, refuse_os_errors

SHA256SUMS = "SHA256SUMS"
CHANGE_JSON = "change.json"
# A line as sha256sum prints it: 64 hexadecimal digits, two spaces and a path.
CHECKSUM_LINE = re.compile(r"([0-9a-f]{64})  (.+)")
# A backslash or a control character, such as a newline. sha256sum may escape these in a path.
UNSAFE_CHARACTER = re.compile(r"[\\\x00-\x1f]")


def write_file(path: Path, content: bytes) -> Path:
    """Write a file that SHA256SUMS does not list, such as a report, a signature or a bundle, and return its path.

    The file is written completely or not at all. Raises Refused if it cannot be written.
    """
    with refuse_os_errors(path):
        write_atomically(path, content)
    return path


def write_atomically(path: Path, content: bytes) -> None:
    """Write a temporary file beside `path`, and rename it. Raises OSError if that fails.

    Readers never see a partial file. A symbolic link at `path` is replaced, not followed.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = temporary_path_of(path)
    temporary.unlink(missing_ok=True)
    with open(temporary, "xb") as file:
        file.write(content)
    temporary.chmod(mode_of(path.name))
    os.replace(temporary, path)


def temporary_path_of(path: Path) -> Path:
    """Return the hidden file that `write_atomically` renames to `path`."""
    return path.with_name(f".{path.name}.new")


def mode_of(name: str) -> int:
    """Return the permissions for a file. Every file is readable, and scripts are executable."""
    return 0o755 if name.endswith(".sh") else 0o644


def is_safe_path(name: str) -> bool:
    """Return whether a relative path stays inside its folder, and sha256sum prints it without escaping."""
    return all(part not in ("", ".", "..") for part in name.split("/")) and not UNSAFE_CHARACTER.search(name)


def read_checksums(folder: Path, list_name: str = SHA256SUMS) -> list[tuple[str, str]]:
    """Return the path and the checksum of each line of a checksum list, or an empty list if the file is missing.

    Raises Refused if a line is not valid.
    """
    path = folder / list_name
    if path.is_symlink() or not path.is_file():
        return []
    checksums = []
    problems = []
    for number, line in enumerate(path.read_bytes().decode(errors="replace").splitlines(), start=1):
        match = CHECKSUM_LINE.fullmatch(line)
        if match and is_safe_path(match[2]):
            checksums.append((match[2], match[1]))
        else:
            fact = "the line is not a valid checksum entry for a file in this folder"
            hint = f"restore {list_name} or remove the folder, then render again"
            problems.append(Problem(fact, f"{path}:{number}", hint=hint, code="invalid-checksum-line"))
    if problems:
        raise Refused(*problems)
    return checksums
