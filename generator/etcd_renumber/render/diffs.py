"""Unified diffs, as `diff -u` prints them."""

from __future__ import annotations

import difflib
from os.path import commonprefix

CONTEXT = 3


def diff(file: str, before: str, after: str, old: str = "old", new: str = "new", context: int = CONTEXT) -> str:
    """Return a unified diff. `old` and `new` are the directories in its header."""
    old_lines = before.splitlines(keepends=True)
    new_lines = after.splitlines(keepends=True)
    # The common end is left out. difflib is slow on it, because the lines of volumes repeat.
    tail = len(commonprefix([old_lines[::-1], new_lines[::-1]]))
    cut = max(0, tail - context)
    lines = difflib.unified_diff(
        old_lines[: len(old_lines) - cut],
        new_lines[: len(new_lines) - cut],
        f"{old}/{file}",
        f"{new}/{file}",
        n=context,
    )
    return "".join(line if line.endswith("\n") else line + "\n\\ No newline at end of file\n" for line in lines)
