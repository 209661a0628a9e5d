"""Joins names into a phrase, for a page or for the terminal."""

from __future__ import annotations

from collections.abc import Callable, Sequence

MAX_NAMES_SHOWN = 10


def join_escaped(names: Sequence[str], most: int, escape: Callable[[str], str]) -> str:
    """Return "a, b and c", or the first `most` names and the number of the others. `escape` is applied to each name."""
    shown = [escape(name) for name in names[:most]]
    if len(names) > most:
        shown.append(f"{len(names) - most:,} more")
    return " and ".join(filter(None, (", ".join(shown[:-1]), *shown[-1:])))
