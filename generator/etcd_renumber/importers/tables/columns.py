"""Finds the columns that may contain the name, the old address and the new address of each host."""

from __future__ import annotations

from dataclasses import dataclass

from etcd_renumber.importers.options import COLUMNS_OPTION
from etcd_renumber.importers.results import TableBuilder
from etcd_renumber.importers.tables.cells import Cells, addresses_of, is_address_or_url, is_invalid_address, is_name
from etcd_renumber.importers.tables.titles import is_gateway, meaning_of, normalize_title

# Maps "name", "old" and "new" to the index of a column.
ColumnRoles = dict[str, int]


@dataclass(frozen=True)
class Grid:
    """Rows with their titles. `noun` is the word for a column in messages: column, key or variable."""

    titles: tuple[str, ...]
    rows: tuple[Cells, ...]
    noun: str = "column"

    def column(self, number: int) -> tuple[str, ...]:
        """Return the cells of a column from top to bottom. A row that is too short gives an empty cell."""
        return tuple(cells[number] if number < len(cells) else "" for _, cells in self.rows)

    def repeats(self, number: int, other: int) -> bool:
        """Return whether each cell of a column is empty or equals the other column, apart from a prefix or port."""
        pairs = zip(self.column(number), self.column(other), strict=True)
        return all(not a or a == b or (bool(addresses_of(a)) and addresses_of(a) == addresses_of(b)) for a, b in pairs)

    def has_addresses(self, number: int) -> bool:
        """Return whether this is a column of addresses, valid or not. An address in a comment does not count."""
        cells = self.column(number)
        if any(is_address_or_url(cell) or is_invalid_address(cell) for cell in cells):
            return True
        return meaning_of(self.titles[number], True) in ("old", "new", "address") and any(map(addresses_of, cells))


@dataclass(frozen=True)
class Candidates:
    """The columns that may be the name, the old and the new address.

    `others` also contain addresses, but their purpose is not known.
    """

    names: tuple[int, ...]
    olds: tuple[int, ...]
    news: tuple[int, ...]
    others: tuple[int, ...]

    @property
    def is_clear(self) -> bool:
        """Return whether there is only one way to read the table."""
        return len(self.names) == len(self.olds) == 1 and len(self.news) < 2 and not self.others


def find_candidates(grid: Grid, builder: TableBuilder) -> Candidates | None:
    """Return the candidates according to --columns and the titles, or None if --columns has a wrong title."""
    chosen = _selected_columns(grid, builder)
    if chosen is None:
        return None
    free = [n for n in range(len(grid.titles)) if n not in chosen.values()]
    names = [chosen["name"]] if "name" in chosen else _name_columns(grid, free)
    free = [n for n in free if n not in names and not is_gateway(grid.titles[n])]
    with_addresses = [n for n in free if grid.has_addresses(n)]
    meanings = {n: meaning_of(grid.titles[n], n in with_addresses) for n in free}

    def titled_as(side: str) -> list[int]:
        titled = [n for n in free if meanings[n] == side]
        return [n for n in titled if n in with_addresses] or titled

    titled_old = titled_as("old")
    titled_new = titled_as("new")
    olds = [chosen["old"]] if "old" in chosen else _drop_repeated(grid, titled_old)
    news = [chosen["new"]] if "new" in chosen else _drop_repeated(grid, titled_new)
    rest = _drop_repeated(grid, [n for n in with_addresses if n not in titled_old + titled_new])
    if not olds:
        olds = [n for n in rest if meanings[n] == "address"]
    # An inventory may have ansible_host together with new_ip.
    is_only_other_variable = grid.noun == "variable" and len(rest) == 1
    if not olds and (not news or is_only_other_variable):
        olds = rest
    others = [n for n in rest if n not in olds and not any(grid.repeats(n, known) for known in olds + news)]
    return Candidates(tuple(names), tuple(olds), tuple(news), () if "old" in chosen else tuple(others))


def _selected_columns(grid: Grid, builder: TableBuilder) -> ColumnRoles | None:
    """Return the columns that --columns selects by title, or None if a title is unknown or ambiguous."""
    chosen = {}
    for role, title in builder.options.titles.items():
        builder.used_options.add(COLUMNS_OPTION)
        similar = [n for n, known in enumerate(grid.titles) if normalize_title(known) == normalize_title(title)]
        matches = [n for n in similar if grid.titles[n] == title] or similar
        fact = f"{COLUMNS_OPTION} refers to the {grid.noun} {title}"
        hint = f"the {grid.noun}s are: {', '.join(filter(None, grid.titles))}"
        if len(matches) == 1:
            chosen[role] = matches[0]
        elif matches:
            builder.refuse(f"{fact}, which appears twice", hint=hint, code="columns-title-ambiguous")
        else:
            builder.refuse(f"{fact}, which does not exist", hint=hint, code="columns-title-unknown")
    return chosen if len(chosen) == len(builder.options.titles) else None


def _name_columns(grid: Grid, free: list[int]) -> list[int]:
    """Return the columns that may contain the name.

    A column of addresses qualifies only if it has the title of a name, and another column has the old addresses.
    """
    with_text = [n for n in free if any(grid.column(n)) and not grid.has_addresses(n)]
    meanings = {n: meaning_of(grid.titles[n], False) for n in free}
    if titled := [n for n in with_text if meanings[n] == "name"]:
        return _drop_repeated(grid, titled)
    if unknown := [n for n in with_text if not meanings[n] and all(map(is_name, grid.column(n)))]:
        return _drop_repeated(grid, unknown)
    with_addresses = [n for n in free if grid.has_addresses(n)]
    titled_addresses = [n for n in with_addresses if meanings[n] == "name"]
    has_others = any(
        meaning_of(grid.titles[n], True) in ("old", "address") for n in with_addresses if n not in titled_addresses
    )
    return titled_addresses if len(titled_addresses) == 1 and has_others else []


def _drop_repeated(grid: Grid, numbers: list[int]) -> list[int]:
    """Drop the columns that only repeat another one. The fullest is kept, or the first of equal ones."""
    kept: list[int] = []
    for n in numbers:
        if not any(grid.repeats(n, k) for k in kept):
            kept = [*(k for k in kept if not grid.repeats(k, n)), n]
    return kept
