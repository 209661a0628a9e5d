"""What changes in a file, as `diff -u` shows it."""

from __future__ import annotations

import difflib
from os.path import commonprefix

CONTEXT = 3


def diff(file: str, before: str, after: str, old: str = "old", new: str = "new", context: int = CONTEXT) -> str:
    """A unified diff from `old`/file to `new`/file."""
    a, b = before.splitlines(keepends=True), after.splitlines(keepends=True)
    tail = len(commonprefix([a[::-1], b[::-1]]))  # equal in both, and slow in difflib: the lines of volumes repeat
    cut = max(0, tail - context)
    lines = difflib.unified_diff(a[: len(a) - cut], b[: len(b) - cut], f"{old}/{file}", f"{new}/{file}", n=context)
    return "".join(line if line.endswith("\n") else line + "\n\\ No newline at end of file\n" for line in lines)
