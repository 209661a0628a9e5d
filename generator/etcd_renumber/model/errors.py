"""The one error a user's mistake becomes; cli/main.py turns it into an exit code in one place."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from etcd_renumber.model.change import Problem


class Refused(Exception):
    """What the user gave cannot be used. Carries every problem found, at least one."""

    def __init__(self, *problems: Problem) -> None:
        super().__init__("; ".join(p.fact for p in problems))
        self.problems = problems


@contextmanager
def refusing(place: Path, hint: str = "") -> Iterator[None]:
    """A file that cannot be read or written in this block is a problem of that place."""
    try:
        yield
    except OSError as error:
        raise Refused(
            Problem(f"{error.strerror}: {error.filename or place}", str(place), hint=hint, code="file-access-failed")
        ) from None
