"""Quorum and failure tolerance. A cluster of n members needs n // 2 + 1 of them."""

from __future__ import annotations

import re
from collections.abc import Iterable

MILLISECONDS = re.compile(r"[0-9]{1,9}")


def quorum_and_tolerance_of(members: int) -> tuple[int, int]:
    """Return the quorum of a cluster of this size, and the number of members that may fail."""
    majority = members // 2 + 1
    return majority, members - majority


def describe_write_pause(usual: str, timeouts: Iterable[str]) -> str:
    """Describe how long a cluster of one or two members accepts no writes while a member restarts.

    An election takes one to two election timeouts. `timeouts` are the members' values of --election-timeout.
    `usual` is the text for the default timeout of 1 s.
    """
    longest = max((int(timeout) for timeout in timeouts if MILLISECONDS.fullmatch(timeout)), default=1000)
    if longest <= 1000:
        return usual
    return f"some seconds and an election of {longest / 1000:g} to {longest / 500:g} s (--election-timeout={longest})"
