"""What is read out of a table: its members, what was left out and why, what could not be read."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

from etcd_renumber.importers.choice import Choice
from etcd_renumber.model.change import Address, Network
from etcd_renumber.model.mapping_types import NAME as NAME
from etcd_renumber.model.problem import Problem

Role = Literal["member", "worker", "vip"]


@dataclass(frozen=True)
class Row:
    """A host or a VIP. `new` is None if the table does not give it, and equals `old` if the address stays."""

    name: str
    old: Address
    new: Address | None


@dataclass(frozen=True)
class Table:
    """What was read. `rows` are the members, and `skipped` the lines without a host.

    `networks` are only a guess unless `has_prefixes`. `settings` are keys of the mapping that this input calls for.
    """

    rows: tuple[Row, ...] = ()
    skipped: tuple[tuple[int, str], ...] = ()
    problems: tuple[Problem, ...] = ()
    warnings: tuple[Problem, ...] = ()
    notes: tuple[str, ...] = ()
    workers: tuple[Row, ...] = ()
    api_address: Row | None = None
    networks: tuple[Network, ...] = ()
    has_prefixes: bool = False
    settings: Mapping[str, bool] = field(default_factory=dict)


@dataclass(frozen=True)
class Line:
    """A line of the input with its number, counted from 1."""

    number: int
    text: str


@dataclass
class Reading:
    """A table while it is read. `place` is the file's name; rows stand with the place of their line."""

    place: str
    choice: Choice = field(default_factory=Choice)
    rows: dict[Row, str] = field(default_factory=dict)
    workers: dict[Row, str] = field(default_factory=dict)
    vips: dict[Row, str] = field(default_factory=dict)
    gateways: set[Address] = field(default_factory=set)
    settings: dict[str, bool] = field(default_factory=dict)
    skipped: dict[int, str] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)
    warnings: list[Problem] = field(default_factory=list)
    notes: dict[str, None] = field(default_factory=dict)  # an ordered set
    rows_by_line: dict[int, Row] = field(default_factory=dict)
    table_lines: set[int] = field(default_factory=set)  # the rows of a table with known columns, even if not taken
    used: set[str] = field(default_factory=set)  # the options of the user that had a meaning for this form
    has_roles: bool = False  # the input gives the role of each host

    def at(self, line: int) -> str:
        """FILE:LINE; FILE alone for line 0, which is a document whose lines are not known."""
        return f"{self.place}:{line}" if line else self.place

    def take(self, line: int, row: Row, role: Role = "member") -> None:
        """Record a host or a VIP. A repetition of the same row is ignored."""
        {"member": self.rows, "worker": self.workers, "vip": self.vips}[role].setdefault(row, self.at(line))
        self.rows_by_line[line] = row

    def skip(self, line: Line) -> None:
        """A line that holds no member; it is shown."""
        self.skipped.setdefault(line.number, line.text.strip())

    def note(self, text: str) -> None:
        """A sentence for the user, once."""
        self.notes[text] = None

    def refuse(self, fact: str, line: int = 0, hint: str = "", *, code: str) -> None:
        """Record an error in the input."""
        self.problems.append(Problem(fact, self.at(line), hint=hint, code=code))
