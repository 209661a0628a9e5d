"""The members of a table whose columns have titles, or whose columns the user has named."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from etcd_renumber.inputs.tables import columns
from etcd_renumber.inputs.tables.ask import WORDS, ask
from etcd_renumber.inputs.tables.cells import EMPTY, Cells, addresses, is_name
from etcd_renumber.inputs.tables.columns import Grid, Roles
from etcd_renumber.inputs.tables.reading import Reading, Row
from etcd_renumber.inputs.tables.roles import without_workers
from etcd_renumber.inputs.tables.shapes import texts_of
from etcd_renumber.inputs.tables.slips import grown_together, is_damaged
from etcd_renumber.inputs.tables.titles import is_title


def read_grid(grid: Grid, reading: Reading) -> None:
    """The members of a table with titles, by them and by what the user has said about them."""
    grid = replace(grid, rows=without_workers(grid.rows, reading))
    can = columns.find(grid, reading) if grid.rows else None
    if can is None:
        return
    if not can.is_clear:
        ask(grid, can, reading)
        return
    roles = {"name": can.names[0], "old": can.olds[0], **({"new": can.news[0]} if can.news else {})}
    reading.note(
        "columns were selected by title: "
        + ", ".join(f"{WORDS[role]} from {grid.titles[n]}" for role, n in roles.items())
    )
    read_roles(grid.rows, roles, reading)


def read_roles(rows: tuple[Cells, ...], roles: Roles, reading: Reading) -> None:
    """The members of rows whose columns are known."""
    width = max((len(cells) for _, cells in rows), default=0)
    for line, cells in rows:
        word = {role: cells[n].rstrip(":") if n < len(cells) else "" for role, n in roles.items()}
        found = {role: addresses(word.get(role, "")) for role in ("old", "new")}
        name, before = word["name"], len(reading.problems)
        if not is_name(name) or is_title(name) or EMPTY.fullmatch(name.casefold()):
            hint = "use the value of `etcd --name` (letters, digits, dots, hyphens, underscores)"
            if name:
                reading.refuse(f"{name} is not a valid member name", line, hint, code="invalid-name")
            else:
                reading.refuse("this line has no member name", line, hint, code="table-name-missing")
        both = grown_together(cells, (a for there in found.values() for a in there)) if len(cells) < width else ""
        if both:
            fact = f"{both} contains an address, and this line has {len(cells)} columns instead of {width}"
            reading.refuse(fact, line, "add the missing separator", code="table-separator-missing")
        for role, there in found.items():
            text = word.get(role, "")
            if len(there) > 1:
                reading.refuse(
                    f"{name} has {len(there)} {role} addresses: {text}",
                    line,
                    "keep only one of them",
                    code="table-cell-several-addresses",
                )
            elif is_damaged(text) or (not there and not EMPTY.fullmatch(text.casefold())):
                reading.refuse(
                    f"{text} is not an IP address",
                    line,
                    f"write {WORDS[role]} of {name} as an IP address, without leading zeros. Host names are not "
                    "accepted",
                    code="address-not-ip",
                )
            elif not there and role == "old":
                reading.refuse(
                    f"{name or 'this line'} has no old address",
                    line,
                    "add the old address, or remove the line",
                    code="member-address-missing",
                )
        if len(reading.problems) == before:
            new = found["new"][0] if found["new"] else None
            if new == found["old"][0]:
                reading.note(f"{name} has {new} as old and as new address: write `stays: true` if it keeps it")
                new = None
            reading.take(line, Row(name, found["old"][0], new))


def read_records(
    found: list[Any], key: str, line_of: Callable[[str], int], reading: Reading, places: dict[int, int] | None = None
) -> bool:
    """A list of mappings: their keys are titles."""
    records = [
        (n, {str(k): ",".join(texts_of(v)) if str(k).casefold() in ("role", "roles") else v for k, v in one.items()})
        for n, one in enumerate(found)
        if isinstance(one, dict)
    ]
    titles = tuple(dict.fromkeys(title for _, one in records for title, v in one.items() if isinstance(v, str | int)))
    if not titles or all(len(one) < 2 for _, one in records):
        return False
    rows = tuple(
        (
            line_of(f"{key}.{(places or {}).get(id(found[n]), n)}".lstrip(".")),
            tuple("" if one.get(t) is None else str(one[t]).strip() for t in titles),
        )
        for n, one in records
    )
    read_grid(Grid(titles, rows, "key"), reading)
    return True
