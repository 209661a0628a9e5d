"""Reads hosts from rows whose columns are known: by their titles, by the keys of records, or from --columns."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from etcd_renumber.importers.results import Role, Row, TableBuilder
from etcd_renumber.importers.tables import columns
from etcd_renumber.importers.tables.ambiguity import ROLE_DESCRIPTIONS, refuse_doubtful_columns, report_ambiguity
from etcd_renumber.importers.tables.cells import EMPTY, Cells, addresses_of, is_name, is_node_name, strip_strikethrough
from etcd_renumber.importers.tables.clusters import select_cluster_rows
from etcd_renumber.importers.tables.columns import ColumnRoles, Grid
from etcd_renumber.importers.tables.roles import group_by_role
from etcd_renumber.importers.tables.titles import is_address_title, is_gateway
from etcd_renumber.importers.tables.typos import find_merged_cell, is_damaged, repair_hint
from etcd_renumber.importers.tables.values import texts_of
from etcd_renumber.inputs import limits


def read_grid(grid: Grid, builder: TableBuilder) -> ColumnRoles | None:
    """Read a table with titles. Return the columns that were used, or None if they could not be selected."""
    limits.check_count(len(grid.titles), limits.TABLE_COLUMNS, f"{grid.noun}s", builder.place)
    builder.table_lines.update(line for line, _ in grid.rows)
    grid = replace(grid, rows=select_cluster_rows(grid.titles, grid.rows, builder))
    grouped = group_by_role(grid.rows, builder, grid.titles)
    members = replace(grid, rows=grouped["member"])
    candidates = columns.find_candidates(members, builder) if members.rows else None
    if candidates is None:
        return None
    if not candidates.is_clear:
        report_ambiguity(members, candidates, builder)
        return None
    roles = {
        "name": candidates.names[0],
        "old": candidates.olds[0],
        **({"new": candidates.news[0]} if candidates.news else {}),
    }
    if refuse_doubtful_columns(members, roles, builder):
        return None
    builder.note(
        "columns were selected by title: "
        + ", ".join(f"{ROLE_DESCRIPTIONS[role]} from {grid.titles[n]}" for role, n in roles.items())
    )
    for kind, rows in grouped.items():
        read_rows(rows, roles, builder, kind)
    for n, title in enumerate(grid.titles):
        if is_gateway(title):
            builder.gateways.update(address for cell in grid.column(n) for address in addresses_of(cell))
    return roles


def read_rows(rows: tuple[Cells, ...], roles: ColumnRoles, builder: TableBuilder, kind: Role = "member") -> None:
    """Read rows whose columns are known, as hosts of this kind."""
    width = max((len(cells) for _, cells in rows), default=0)
    for line, cells in rows:
        values = {role: cells[n].rstrip(":") if n < len(cells) else "" for role, n in roles.items()}
        name = values["name"]
        old_text = strip_strikethrough(values["old"])
        new_text = values.get("new", "")
        olds = addresses_of(old_text)
        news = addresses_of(new_text)
        problem_count = len(builder.problems)
        if kind != "vip":
            _check_name(name, kind, line, builder)
        elif not is_name(name):
            name = "vip"
        if kind != "member" and EMPTY.fullmatch(old_text):
            builder.note(f"{name} was skipped because it has no old address. If it moves, add it to mapping.yaml")
            continue
        if len(cells) < width and (merged := find_merged_cell(cells, olds + news)):
            fact = f"{merged} contains an address, and this line has {len(cells)} columns instead of {width}"
            builder.refuse(fact, line, "add the missing separator", code="table-separator-missing")
        _check_address(old_text, "old", name, line, builder)
        _check_address(new_text, "new", name, line, builder)
        if len(builder.problems) == problem_count:
            builder.add_row(line, Row(name, olds[0], news[0] if news else None), kind)


def _check_name(name: str, kind: Role, line: int, builder: TableBuilder) -> None:
    is_valid = is_name(name) if kind == "member" else is_node_name(name)
    if is_valid and not is_address_title(name) and not EMPTY.fullmatch(name):
        return
    source = "the value of `etcd --name`" if kind == "member" else "the name of the Node"
    hint = f"use {source} (letters, digits, dots, hyphens, underscores)"
    if name:
        builder.refuse(f"{name} is not a valid {kind} name", line, hint, code="invalid-name")
    else:
        builder.refuse(f"this line has no {kind} name", line, hint, code="table-name-missing")


def _check_address(cell: str, side: str, name: str, line: int, builder: TableBuilder) -> None:
    """Check the cell with the old or the new address of a host. Only the new address may be missing."""
    count = len(addresses_of(cell))
    if count > 1:
        fact = f"{name} has {count} {side} addresses: {cell}"
        builder.refuse(fact, line, "keep only one of them", code="table-cell-several-addresses")
    elif is_damaged(cell) or (count == 0 and not EMPTY.fullmatch(cell.casefold())):
        hint = (
            repair_hint(cell)
            or f"write {ROLE_DESCRIPTIONS[side]} of {name} as an IP address. Host names are not accepted"
        )
        builder.refuse(f"{cell} is not an IP address", line, hint, code="address-not-ip")
    elif count == 0 and side == "old":
        fact = f"{name or 'this line'} has no old address"
        builder.refuse(fact, line, "add the old address, or remove the line", code="member-address-missing")


def read_records(
    items: list[Any],
    key: str,
    line_of: Callable[[str], int],
    builder: TableBuilder,
    indexes: dict[int, int] | None = None,
) -> bool:
    """Read a list of mappings as a table whose titles are their keys. Return false if it is not such a list.

    `key` is the path of the list in its document. If `items` is only a part of that list, `indexes` maps the id() of
    each item to its index there.
    """
    records = {index: _with_roles_as_text(item) for index, item in enumerate(items) if isinstance(item, dict)}
    scalar_keys = (title for record in records.values() for title in record if isinstance(record[title], str | int))
    titles = tuple(dict.fromkeys(scalar_keys))
    if not titles or all(len(record) < 2 for record in records.values()):
        return False
    limits.check_count(len(titles), limits.TABLE_COLUMNS, "different keys", builder.place)
    rows = []
    for index, record in records.items():
        position = (indexes or {}).get(id(items[index]), index)
        cells = tuple("" if record.get(title) is None else str(record[title]).strip() for title in titles)
        rows.append((line_of(f"{key}.{position}".lstrip(".")), cells))
    read_grid(Grid(titles, tuple(rows), "key"), builder)
    return True


def _with_roles_as_text(record: dict[Any, Any]) -> dict[str, Any]:
    """Return the record with its list of roles joined by commas, as in a cell."""
    return {
        str(key): ",".join(texts_of(value)) if str(key).casefold() in ("role", "roles") else value
        for key, value in record.items()
    }
