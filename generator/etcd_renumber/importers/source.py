"""Reads the bytes for `init --from`, and stops as soon as there are too many."""

from __future__ import annotations

import re
import sys
from typing import BinaryIO

from etcd_renumber.inputs import limits
from etcd_renumber.model.problem import Problem, Refused

# A line with which JSON or YAML can start: `{`, `[`, `apiVersion: v1` or `all:`.
DOCUMENT_START = re.compile(r"^(\{|\[\s*\{|[\w-]+:\s)", re.MULTILINE)
ONLY_DOCUMENTS = (
    f"{limits.RIGHT_FILE}. Only one complete JSON or YAML document may be larger, such as the output of "
    "`kubectl get nodes -o json`"
)


def content_of(source: str) -> bytes:
    """Return the bytes of a file, or of standard input for `-`. Raises Refused if it is unreadable or too large."""
    try:
        if source == "-":
            return _within_limits(sys.stdin.buffer, source)
        with open(source, "rb") as file:
            return _within_limits(file, source)
    except OSError as error:
        fact, hint = f"cannot read {source}: {error.strerror}", "give the path of a file, or - for standard input"
        raise Refused(Problem(fact, hint=hint, code="file-unreadable")) from None


def _within_limits(file: BinaryIO, place: str) -> bytes:
    content = file.read(limits.TABLE_BYTES + 1)
    if len(content) <= limits.TABLE_BYTES:
        return content
    # This also removes the byte order mark and the zeros of UTF-16.
    start = content[:10_000].decode("ascii", "ignore").replace("\0", "")
    if not DOCUMENT_START.search(start):
        raise limits.too_large(limits.TABLE_BYTES, place, ONLY_DOCUMENTS)
    rest = file.read(limits.DOCUMENT_BYTES + 1 - len(content))
    if len(content) + len(rest) > limits.DOCUMENT_BYTES:
        hint = f"{limits.RIGHT_FILE}. The output of `kubectl get nodes -o wide` is much smaller than JSON or YAML"
        raise limits.too_large(limits.DOCUMENT_BYTES, place, hint)
    return content + rest
