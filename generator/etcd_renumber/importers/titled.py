"""The members of a table whose columns have titles, or whose columns the user has named."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from etcd_renumber.importers import columns
from etcd_renumber.importers.ask import WORDS, ask
from etcd_renumber.importers.cells import EMPTY, Cells, addresses, is_name, is_node_name, not_struck_out
from etcd_renumber.importers.clusters import of_one_cluster
from etcd_renumber.importers.columns import Grid, Roles
from etcd_renumber.importers.purposes import refuse_doubtful
from etcd_renumber.importers.reading import Reading, Role, Row
from etcd_renumber.importers.roles import by_role
from etcd_renumber.importers.shapes import texts_of
from etcd_renumber.importers.slips import advice, grown_together, is_damaged
from etcd_renumber.importers.titles import is_gateway, is_title
from etcd_renumber.inputs import limits


def read_grid(grid: Grid, reading: Reading) -> Roles | None:
    """Read a table with titles, by them and by the user's options. Return the columns that were used, if any."""
    limits.check_count(len(grid.titles), limits.TABLE_COLUMNS, f"{grid.what}s", reading.place)
    reading.table_lines.update(line for line, _ in grid.rows)
    grid = replace(grid, rows=of_one_cluster(grid.titles, grid.rows, reading))
    grouped = by_role(grid.rows, reading, grid.titles)
    members = replace(grid, rows=grouped["member"])
    can = columns.find(members, reading) if members.rows else None
    if can is None:
        return None
    if not can.is_clear:
        ask(members, can, reading)
        return None
    roles = {"name": can.names[0], "old": can.olds[0], **({"new": can.news[0]} if can.news else {})}
    if refuse_doubtful(members, roles, reading):
        return None
    reading.note(
        "columns were selected by title: "
        + ", ".join(f"{WORDS[role]} from {grid.titles[n]}" for role, n in roles.items())
    )
    for kind, rows in grouped.items():
        read_roles(rows, roles, reading, kind)
    for n, title in enumerate(grid.titles):
        if is_gateway(title):
            reading.gateways.update(address for cell in grid.column(n) for address in addresses(cell))
    return roles


def read_roles(rows: tuple[Cells, ...], roles: Roles, reading: Reading, kind: Role = "member") -> None:
    """Read rows whose columns are known, as hosts of this kind."""
    width = max((len(cells) for _, cells in rows), default=0)
    for line, cells in rows:
        word = {role: cells[n].rstrip(":") if n < len(cells) else "" for role, n in roles.items()}
        word["old"] = not_struck_out(word["old"])
        found = {role: addresses(word.get(role, "")) for role in ("old", "new")}
        name, before = word["name"], len(reading.problems)
        if kind == "vip":
            name = name if is_name(name) else "vip"
        elif not (is_name if kind == "member" else is_node_name)(name) or is_title(name) or EMPTY.fullmatch(name):
            source = "the value of `etcd --name`" if kind == "member" else "the name of the Node"
            hint = f"use {source} (letters, digits, dots, hyphens, underscores)"
            if name:
                reading.refuse(f"{name} is not a valid {kind} name", line, hint, code="invalid-name")
            else:
                reading.refuse(f"this line has no {kind} name", line, hint, code="table-name-missing")
        if kind != "member" and EMPTY.fullmatch(word["old"]):
            reading.note(f"{name} was skipped because it has no old address. If it moves, add it to mapping.yaml")
            continue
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
                    advice(text) or f"write {WORDS[role]} of {name} as an IP address. Host names are not accepted",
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
            reading.take(line, Row(name, found["old"][0], found["new"][0] if found["new"] else None), kind)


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
    limits.check_count(len(titles), limits.TABLE_COLUMNS, "different keys", reading.place)
    rows = tuple(
        (
            line_of(f"{key}.{(places or {}).get(id(found[n]), n)}".lstrip(".")),
            tuple("" if one.get(t) is None else str(one[t]).strip() for t in titles),
        )
        for n, one in records
    )
    read_grid(Grid(titles, rows, "key"), reading)
    return True
