"""What changes in a file, as `diff -u` shows it."""

from __future__ import annotations

import difflib

CONTEXT = 3


def diff(file: str, before: str, after: str, old: str = "old", new: str = "new") -> str:
    """A unified diff from `old`/file to `new`/file."""
    a, b = before.splitlines(keepends=True), after.splitlines(keepends=True)
    while a[-CONTEXT - 1 :] == b[-CONTEXT - 1 :] != []:  # difflib is slow on the volumes, whose lines repeat
        del a[-1], b[-1]
    lines = difflib.unified_diff(a, b, f"{old}/{file}", f"{new}/{file}", n=CONTEXT)
    return "".join(line if line.endswith("\n") else line + "\n\\ No newline at end of file\n" for line in lines)
