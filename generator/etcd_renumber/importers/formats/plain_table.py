"""Reads a CSV, or any other table with one host per line.

The columns are selected by --columns, by the header, or by the content of the cells.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from etcd_renumber.importers.formats import key_value
from etcd_renumber.importers.options import COLUMNS_OPTION
from etcd_renumber.importers.results import Line, Role, Row, TableBuilder
from etcd_renumber.importers.tables.ambiguity import format_columns_option
from etcd_renumber.importers.tables.cells import (
    NUMBER,
    SEPARATOR,
    Cells,
    addresses_of,
    cells_of,
    has_address,
    is_address,
    is_name,
    strip_label_colon,
    strip_markup,
)
from etcd_renumber.importers.tables.clusters import is_cluster_title, select_cluster_rows
from etcd_renumber.importers.tables.columns import Grid
from etcd_renumber.importers.tables.incomplete_hosts import is_host_name, refuse_shifted_addresses
from etcd_renumber.importers.tables.roles import group_by_role
from etcd_renumber.importers.tables.rows import read_grid, read_rows
from etcd_renumber.importers.tables.titles import is_address_title, is_header, is_title_with_network, meaning_of
from etcd_renumber.importers.tables.typos import (
    find_merged_cell,
    is_damaged,
    is_placeholder,
    is_spreadsheet_number,
    repair_hint,
)
from etcd_renumber.inputs import limits

HINT = "write the member name, its old address and, if known, its new address"


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines as a table in which each line with an address is a host. This format is tried last."""
    lines_by_number = {line.number: line for line in lines}
    if not builder.options.order and key_value.read(lines, builder):
        return True
    rows = cells_of([Line(line.number, strip_label_colon(line.text)) for line in lines])
    limits.check_count(_width(rows), limits.TABLE_COLUMNS, "columns", builder.place)
    if builder.options.order:
        _read_by_order(rows, lines_by_number, builder)
        return True
    first = next((n for n, (_, cells) in enumerate(rows) if _is_host_row(cells)), len(rows))
    titles = _find_titles(rows, first, lines_by_number, builder)
    header = next((n for n, (_, cells) in enumerate(rows[:first]) if cells == titles[: len(cells)]), first)
    members = []
    for n, (number, cells) in enumerate(rows):
        is_damaged_row = (
            n > header and SEPARATOR.search(lines_by_number[number].text) and _has_damaged_addresses(titles, cells)
        )
        if is_damaged_row or (n >= first and (any(map(_looks_like_address, cells)) or _has_only_name(titles, cells))):
            members.append((number, cells))
        elif n >= first and titles and cells != titles and is_header(" ".join(cells)):
            builder.refuse(
                f"the input has a second header line: {' '.join(cells)}",
                number,
                "use one table at a time",
                code="table-second-header",
            )
        elif cells != titles[: len(cells)]:
            builder.skip(lines_by_number[number])
    if titles and members:
        read_grid(Grid(titles, tuple(members)), builder)
    elif members:
        for kind, role_rows in group_by_role(tuple(members), builder).items():
            _read_by_content(role_rows, lines_by_number, builder, kind)
    width = _width(members)
    refuse_shifted_addresses([number for number, cells in members if len(cells) < width], builder)
    return True


def _width(rows: Iterable[Cells]) -> int:
    return max((len(cells) for _, cells in rows), default=0)


def _looks_like_address(cell: str) -> bool:
    return has_address(cell) or bool(re.search(r"\d\.\d+\.\d|\w:\w*:", cell))


def _is_host_row(cells: tuple[str, ...]) -> bool:
    """Return whether a row has an address that is not part of a title such as `old (10.2.0.0/24)`."""
    return any(_looks_like_address(cell) and not is_title_with_network(cell) for cell in cells)


def _has_only_name(titles: tuple[str, ...], cells: tuple[str, ...]) -> bool:
    """Return whether a row is as wide as the header, and has a name but no address yet."""
    return (
        len(cells) == len(titles)
        and sum(map(bool, cells)) == 1
        and any(is_name(cell) and meaning_of(title, False) == "name" for title, cell in zip(titles, cells, strict=True))
    )


def _has_damaged_addresses(titles: tuple[str, ...], cells: tuple[str, ...]) -> bool:
    """Return whether a row has the name of a host, and something else in place of its addresses."""
    if len(cells) != len(titles) or any(map(_looks_like_address, cells)) or is_header(" ".join(cells)):
        return False
    pairs = [(meaning_of(title, False), cell) for title, cell in zip(titles, cells, strict=True)]
    has_name = any(content == "name" and is_host_name(cell) for content, cell in pairs)
    return has_name and any(
        content in ("old", "new", "address") and cell and not is_address_title(cell) for content, cell in pairs
    )


def _find_titles(
    rows: list[Cells], first: int, lines_by_number: dict[int, Line], builder: TableBuilder
) -> tuple[str, ...]:
    """Return the titles above the first host, or none if that line is a sentence or does not fit the rows.

    If the cells have a separator other than spaces, the rows may be shorter than the header.
    """
    if first == 0 or first == len(rows):
        return ()
    header_indexes = [n for n in range(first) if is_header(" ".join(rows[n][1]))]
    line, cells = rows[header_indexes[-1] if header_indexes else first - 1]
    width = max(len(cells) for _, cells in rows[first:])
    meanings = [meaning_of(title, True) for title in cells]
    is_separated = all(SEPARATOR.search(lines_by_number[number].text) for number, _ in rows[first:])
    is_sentence = not is_separated and meanings.count("") * 2 > len(cells)
    has_known_titles = not is_sentence and bool(
        {"old", "new"} & {*meanings} or (len(cells) > 1 and {*meanings} <= {"address", "other"})
    )
    # The first host of a table without a header, with `TBD` above the addresses of the next host.
    if not has_known_titles and any(
        cell and is_placeholder(cell) and has_address(other) for cell, other in zip(cells, rows[first][1], strict=False)
    ):
        return ()
    hint = f"separate the columns with commas, or list them in order, for example `{COLUMNS_OPTION} name,old,new`"
    if not is_separated and len(cells) == width and "" in meanings and "new" in meanings and "old" not in meanings:
        builder.refuse(
            f"this line could be a header or a sentence: {' '.join(cells)}",
            line,
            f"remove it, {hint}",
            code="table-header-ambiguous",
        )
    elif len(cells) == width or (has_known_titles and is_separated and len(cells) > width):
        return cells
    elif has_known_titles and len(cells) < width and _titles_match_addresses(cells, rows[first:]):
        return (*cells, *[""] * (width - len(cells)))
    elif has_known_titles:
        fact = f"the header has {len(cells)} titles, but the table has {width} columns: {', '.join(cells)}"
        builder.refuse(fact, line, hint, code="table-header-width")
    return ()


def _titles_match_addresses(titles: tuple[str, ...], rows: list[Cells]) -> bool:
    """Return whether exactly the columns with address titles have addresses.

    In that case, the titles that are missing are those of the last columns.
    """
    address_columns = {n for n, title in enumerate(titles) if meaning_of(title, False) in ("old", "new", "address")}
    return {n for _, cells in rows for n, cell in enumerate(cells) if has_address(cell)} == address_columns


def _read_by_order(rows: list[Cells], lines_by_number: dict[int, Line], builder: TableBuilder) -> None:
    """Read the columns in the order that --columns gives. Lines above the first address are skipped."""
    order = builder.options.order
    builder.used_options.add(COLUMNS_OPTION)
    roles = {role: n for n, role in enumerate(order) if role != "-"}
    members: list[Cells] = []
    titles: tuple[str, ...] = ()
    for number, cells in rows:
        if not members and not any(map(has_address, cells)):
            builder.skip(lines_by_number[number])
            titles = cells if len(cells) == len(order) and any(map(is_cluster_title, cells)) else titles
        elif len(cells) != len(order):
            fact = (
                f"this line has {len(cells)} columns, but {COLUMNS_OPTION} lists {len(order)}: "
                f"{lines_by_number[number].text.strip()[:100]}"
            )
            builder.refuse(
                fact,
                number,
                "list every column in order, with `-` for a column to ignore",
                code="columns-count-mismatch",
            )
        else:
            members.append((number, cells))
    builder.table_lines.update(number for number, _ in members)
    for kind, role_rows in group_by_role(select_cluster_rows(titles, tuple(members), builder), builder).items():
        read_rows(role_rows, roles, builder, kind)


def _read_by_content(
    members: tuple[Cells, ...], lines_by_number: dict[int, Line], builder: TableBuilder, kind: Role
) -> None:
    """Read rows without a header: one word is the name, the first address is old, and the second is new."""
    has_reported_name = False
    width = _width(members)
    columns = sorted({n for _, cells in members for n, cell in enumerate(cells) if addresses_of(cell)})
    for number, cells in members:
        text = lines_by_number[number].text.strip()[:100]
        row_addresses = list(dict.fromkeys(address for cell in cells for address in addresses_of(cell)))
        words = [
            cell.removeprefix("name=").rstrip(":")
            for cell in cells
            if cell and not addresses_of(cell) and "://" not in cell
        ]
        damaged = [word for word in words if _looks_like_address(word) and not is_name(word)]
        damaged += [
            cell for n, cell in enumerate(cells) if is_damaged(cell) or (n in columns and is_spreadsheet_number(cell))
        ]
        damaged += [find_merged_cell(cells, row_addresses)] if len(cells) < width else []
        labels = [word for word in words if is_address_title(word)]
        names = _name_candidates([word for word in words if is_name(word) and not is_address(word)], cells, builder)
        names = ["vip"] if kind == "vip" and len(names) != 1 else names
        urls = [cell for cell in cells if "://" in cell]
        if word := next(filter(None, damaged), ""):
            builder.refuse(
                f"{word} is not an IP address: {text}", number, repair_hint(word) or HINT, code="address-not-ip"
            )
        elif not row_addresses:
            builder.refuse(f"this line has no IP address: {text}", number, HINT, code="table-address-missing")
        elif _lacks_first_address(cells, columns):
            fact = f"the first address is empty in this line, but not in other lines: {text}"
            builder.refuse(
                fact,
                number,
                f"add the old address, or list the columns with `{COLUMNS_OPTION} name,old,new`",
                code="table-first-address-empty",
            )
        elif labels:
            fact = f"the word '{labels[0]}' looks like an address label, but is not followed by = or a colon: {text}"
            builder.refuse(
                fact,
                number,
                "write NAME old=ADDRESS new=ADDRESS, or list the columns with "
                f"`{COLUMNS_OPTION} {_suggest_order(cells)}`",
                code="table-label-without-separator",
            )
        elif not names:
            builder.refuse(f"this line has no member name: {text}", number, HINT, code="table-name-missing")
        elif len(names) > 1:
            if not has_reported_name:
                _report_ambiguous_name(cells, names, text, number, builder)
            has_reported_name = True
        elif len(row_addresses) > 2 or (len(row_addresses) > 1 and urls):
            fact = (
                f"expected one old and one new address, but found {len(row_addresses)} addresses in this line: {text}"
            )
            builder.refuse(
                fact,
                number,
                f"remove the extra addresses, or list the columns with `{COLUMNS_OPTION} {_suggest_order(cells)}`",
                code="table-too-many-addresses",
            )
        else:
            builder.add_row(
                number, Row(names[0], row_addresses[0], row_addresses[1] if len(row_addresses) == 2 else None), kind
            )


def _name_candidates(words: list[str], cells: tuple[str, ...], builder: TableBuilder) -> list[str]:
    """Return the words that may be the name. A word before the addresses is preferred, and row numbers are not."""
    first = next((n for n, cell in enumerate(cells) if addresses_of(cell)), 0)
    leading = [cell.rstrip(":") for cell in cells[:first]]
    row_numbers = [word for word in words if NUMBER.fullmatch(word) and word not in leading[1:]]
    names = (
        list(dict.fromkeys(word for word in words if word not in row_numbers and not is_address_title(word)))
        or row_numbers[:1]
    )
    leading_names = [name for name in names if name in leading]
    if (
        len(names) == 1
        or len(leading_names) != 1
        or meaning_of(leading_names[0].rstrip("-_0123456789"), False) == "other"
    ):
        return names
    builder.note(
        "the table has no header, so the word before the addresses was used as the name. Words after the "
        "addresses were ignored"
    )
    return leading_names


def _lacks_first_address(cells: tuple[str, ...], columns: list[int]) -> bool:
    """Return whether a row has a placeholder before an address, in a column where other rows have an address."""
    last = max((n for n, cell in enumerate(cells) if addresses_of(cell)), default=0)
    return any(n < last and is_placeholder(cells[n]) for n in columns)


def _suggest_order(cells: tuple[str, ...]) -> str:
    """Return the value of --columns that the content of this row suggests."""
    sides = iter(("old", "new"))
    roles: list[str] = []
    for cell in cells:
        if addresses_of(cell):
            roles.append(next(sides, "-"))
        elif is_name(cell) and "name" not in roles:
            roles.append("name")
        else:
            roles.append("-")
    return ",".join(roles)


def _report_ambiguous_name(
    cells: tuple[str, ...], names: list[str], text: str, number: int, builder: TableBuilder
) -> None:
    """Report that several words may be the name, with the --columns option for each of them."""
    address_columns = [n for n, cell in enumerate(cells) if addresses_of(cell)][:2]
    suggestions = []
    for name in names[:3]:
        name_column = next(
            n for n, cell in enumerate(cells) if strip_markup(cell).removeprefix("name=").rstrip(":") == name
        )
        roles = {"name": name_column, **dict(zip(("old", "new"), address_columns, strict=False))}
        values = " -> ".join(cells[n] for n in address_columns)
        grid = Grid(("",) * len(cells), ((number, cells),))
        suggestions.append(f"`{format_columns_option(grid, roles)}` gives {name} {values}")
    fact = f"the table has no header, and the member name could be {' or '.join(names[:3])}: {text}"
    builder.refuse(fact, number, "; ".join(suggestions), code="table-name-ambiguous")
