"""Errors, warnings and notes about the input, and the exception that carries them to the command line."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

Severity = Literal["error", "warning", "note"]


@dataclass(frozen=True)
class Problem:
    """An error, warning or note: what was found, where, and what to do about it.

    `code` identifies the kind of problem, for example `unknown-key`. It is stable across releases; the wording is not.
    `place` is `FILE`, `FILE:LINE` or `FILE:LINE:COLUMN`, counted from 1, with the file as the user named it.
    """

    fact: str
    place: str = ""
    key: str = ""
    hint: str = ""
    severity: Severity = "error"
    code: str = field(kw_only=True)

    def __str__(self) -> str:
        return f"{self.fact} ({self.hint})" if self.hint else self.fact


class Refused(Exception):
    """The input cannot be used. The exception has all problems that were found, and at least one."""

    def __init__(self, *problems: Problem) -> None:
        super().__init__("; ".join(problem.fact for problem in problems))
        self.problems = problems


@contextmanager
def refuse_os_errors(place: Path, hint: str = "") -> Iterator[None]:
    """Turn an OSError in this block into Refused, with a problem at this place."""
    try:
        yield
    except OSError as error:
        raise Refused(
            Problem(f"{error.strerror}: {error.filename or place}", str(place), hint=hint, code="file-access-failed")
        ) from None
