"""The result of an import (`Table`), and the builder in which each format collects hosts, notes and problems."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

from etcd_renumber.importers.options import ImportOptions
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import Network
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
    """The result of an import. `rows` are the members, and `skipped` are the lines without a host.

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
class TableBuilder:
    """Collects the result while a table is read.

    `place` is the file name. `rows`, `workers` and `vips` map each row to its FILE:LINE.
    """

    place: str
    options: ImportOptions = field(default_factory=ImportOptions)
    rows: dict[Row, str] = field(default_factory=dict)
    workers: dict[Row, str] = field(default_factory=dict)
    vips: dict[Row, str] = field(default_factory=dict)
    gateways: set[Address] = field(default_factory=set)
    settings: dict[str, bool] = field(default_factory=dict)
    skipped: dict[int, str] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)
    warnings: list[Problem] = field(default_factory=list)
    # This dict is used as an ordered set.
    notes: dict[str, None] = field(default_factory=dict)
    rows_by_line: dict[int, Row] = field(default_factory=dict)
    # The lines of a table with known columns, including those that gave no host.
    table_lines: set[int] = field(default_factory=set)
    # The command-line options that apply to the detected format.
    used_options: set[str] = field(default_factory=set)
    # Whether the input gives the role of each host.
    has_roles: bool = False

    def place_of(self, line: int) -> str:
        """Return FILE:LINE. For line 0, which means that the line is not known, return only FILE."""
        return f"{self.place}:{line}" if line else self.place

    def add_row(self, line: int, row: Row, role: Role = "member") -> None:
        """Record a host or a VIP. A repetition of the same row is ignored."""
        rows_by_role = {"member": self.rows, "worker": self.workers, "vip": self.vips}
        rows_by_role[role].setdefault(row, self.place_of(line))
        self.rows_by_line[line] = row

    def skip(self, line: Line) -> None:
        """Record a line that contains no host, so that it can be shown to the user."""
        self.skipped.setdefault(line.number, line.text.strip())

    def note(self, text: str) -> None:
        """Record a note for the user. A repeated note is ignored."""
        self.notes[text] = None

    def refuse(self, fact: str, line: int = 0, hint: str = "", *, code: str) -> None:
        """Record an error in the input."""
        self.problems.append(Problem(fact, self.place_of(line), hint=hint, code=code))
