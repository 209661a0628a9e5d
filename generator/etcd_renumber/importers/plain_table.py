"""A CSV or any other table in lines: with titles it is read by them, without by what its cells are, or it is asked."""

from __future__ import annotations

import re
from collections.abc import Iterable

from etcd_renumber.importers import pairs
from etcd_renumber.importers.ask import option
from etcd_renumber.importers.cells import (
    NUMBER,
    SEPARATOR,
    Cells,
    addresses,
    cells_of,
    cleaned,
    holds_address,
    is_address,
    is_name,
    labelled,
)
from etcd_renumber.importers.choice import OPTION
from etcd_renumber.importers.clusters import is_cluster_title, of_one_cluster
from etcd_renumber.importers.columns import Grid
from etcd_renumber.importers.lost_hosts import is_host_name, refuse_shifted_addresses
from etcd_renumber.importers.reading import Line, Reading, Role, Row
from etcd_renumber.importers.roles import by_role
from etcd_renumber.importers.slips import advice, grown_together, is_damaged, is_placeholder, is_spreadsheet_number
from etcd_renumber.importers.titled import read_grid, read_roles
from etcd_renumber.importers.titles import are_titles, is_title, is_title_with_network, meaning
from etcd_renumber.inputs import limits

HINT = "write the member name, its old address and, if known, its new address"


def read(lines: list[Line], reading: Reading) -> bool:
    """The last form: every line with an address is a member's."""
    shown = {line.number: line for line in lines}
    if not reading.choice.order and pairs.read(lines, reading):
        return True
    rows = cells_of([Line(line.number, labelled(line.text)) for line in lines])
    limits.check_count(_width(rows), limits.TABLE_COLUMNS, "columns", reading.place)
    if reading.choice.order:
        _by_order(rows, shown, reading)
        return True
    first = next((n for n, (_, cells) in enumerate(rows) if _is_member(cells)), len(rows))
    titles = _titles(rows, first, shown, reading)
    header = next((n for n, (_, cells) in enumerate(rows[:first]) if cells == titles[: len(cells)]), first)
    members = []
    for n, (number, cells) in enumerate(rows):
        is_damaged_row = n > header and SEPARATOR.search(shown[number].text) and _has_damaged_addresses(titles, cells)
        if is_damaged_row or (n >= first and (any(map(_is_meant_for_address, cells)) or _is_open(titles, cells))):
            members.append((number, cells))
        elif n >= first and titles and cells != titles and are_titles(" ".join(cells)):
            reading.refuse(
                f"the input has a second header line: {' '.join(cells)}",
                number,
                "use one table at a time",
                code="table-second-header",
            )
        elif cells != titles[: len(cells)]:
            reading.skip(shown[number])
    if titles and members:
        read_grid(Grid(titles, tuple(members)), reading)
    elif members:
        for kind, its_rows in by_role(tuple(members), reading).items():
            _by_shape(its_rows, shown, reading, kind)
    width = _width(members)
    refuse_shifted_addresses([number for number, cells in members if len(cells) < width], reading)
    return True


def _width(rows: Iterable[Cells]) -> int:
    return max((len(cells) for _, cells in rows), default=0)


def _is_meant_for_address(cell: str) -> bool:
    return holds_address(cell) or bool(re.search(r"\d\.\d+\.\d|\w:\w*:", cell))


def _is_member(cells: tuple[str, ...]) -> bool:
    """A row with addresses that are no part of titles (`old (10.2.0.0/24)`)."""
    return any(_is_meant_for_address(cell) and not is_title_with_network(cell) for cell in cells)


def _is_open(titles: tuple[str, ...], cells: tuple[str, ...]) -> bool:
    """A row as wide as the titles that has a name and no address yet."""
    return (
        len(cells) == len(titles)
        and sum(map(bool, cells)) == 1
        and any(is_name(cell) and meaning(title, False) == "name" for title, cell in zip(titles, cells, strict=True))
    )


def _has_damaged_addresses(titles: tuple[str, ...], cells: tuple[str, ...]) -> bool:
    """Return whether a row has the name of a host, and something else in place of its addresses."""
    if len(cells) != len(titles) or any(map(_is_meant_for_address, cells)) or are_titles(" ".join(cells)):
        return False
    pairs = [(meaning(title, False), cell) for title, cell in zip(titles, cells, strict=True)]
    has_name = any(means == "name" and is_host_name(cell) for means, cell in pairs)
    return has_name and any(means in ("old", "new", "address") and cell and not is_title(cell) for means, cell in pairs)


def _titles(rows: list[Cells], first: int, shown: dict[int, Line], reading: Reading) -> tuple[str, ...]:
    """The line above the first member, if it has a title for each cell; one that is only a sentence has none.

    Where a sign separates the cells, a row may end before the titles do.
    """
    if first == 0 or first == len(rows):
        return ()
    understood = [n for n in range(first) if are_titles(" ".join(rows[n][1]))]
    line, cells = rows[understood[-1] if understood else first - 1]
    below = max(len(cells) for _, cells in rows[first:])
    means = [meaning(title, True) for title in cells]
    is_separated = all(SEPARATOR.search(shown[number].text) for number, _ in rows[first:])
    is_sentence = not is_separated and means.count("") * 2 > len(cells)
    is_understood = not is_sentence and bool(
        {"old", "new"} & {*means} or (len(cells) > 1 and {*means} <= {"address", "other"})
    )
    # The first host of a table without a header, with `TBD` above the addresses of the next host.
    if not is_understood and any(
        cell and is_placeholder(cell) and holds_address(other)
        for cell, other in zip(cells, rows[first][1], strict=False)
    ):
        return ()
    hint = f"separate the columns with commas, or list them in order, for example `{OPTION} name,old,new`"
    if not is_separated and len(cells) == below and "" in means and "new" in means and "old" not in means:
        reading.refuse(
            f"this line could be a header or a sentence: {' '.join(cells)}",
            line,
            f"remove it, {hint}",
            code="table-header-ambiguous",
        )
    elif len(cells) == below or (is_understood and is_separated and len(cells) > below):
        return cells
    elif is_understood and len(cells) < below and _stand_above(cells, rows[first:]):
        return (*cells, *[""] * (below - len(cells)))
    elif is_understood:
        fact = f"the header has {len(cells)} titles, but the table has {below} columns: {', '.join(cells)}"
        reading.refuse(fact, line, hint, code="table-header-width")
    return ()


def _stand_above(titles: tuple[str, ...], rows: list[Cells]) -> bool:
    """Whether all addresses are below titles that speak of them: then only the last columns have no title."""
    speak = {n for n, title in enumerate(titles) if meaning(title, False) in ("old", "new", "address")}
    return {n for _, cells in rows for n, cell in enumerate(cells) if holds_address(cell)} == speak


def _by_order(rows: list[Cells], shown: dict[int, Line], reading: Reading) -> None:
    """The columns in the order in which the user has named them; the titles above them hold no address."""
    order = reading.choice.order
    reading.used.add(OPTION)
    roles = {role: n for n, role in enumerate(order) if role != "-"}
    members: list[Cells] = []
    titles: tuple[str, ...] = ()
    for number, cells in rows:
        if not members and not any(map(holds_address, cells)):
            reading.skip(shown[number])
            titles = cells if len(cells) == len(order) and any(map(is_cluster_title, cells)) else titles
        elif len(cells) != len(order):
            fact = (
                f"this line has {len(cells)} columns, but {OPTION} lists {len(order)}: "
                f"{shown[number].text.strip()[:100]}"
            )
            reading.refuse(
                fact,
                number,
                "list every column in order, with `-` for a column to ignore",
                code="columns-count-mismatch",
            )
        else:
            members.append((number, cells))
    reading.table_lines.update(number for number, _ in members)
    for kind, its_rows in by_role(of_one_cluster(titles, tuple(members), reading), reading).items():
        read_roles(its_rows, roles, reading, kind)


def _by_shape(members: tuple[Cells, ...], shown: dict[int, Line], reading: Reading, kind: Role) -> None:
    """Without titles: one word is the name, the first address is the old one, the second the new one."""
    is_asked = False
    width = _width(members)
    columns = sorted({n for _, cells in members for n, cell in enumerate(cells) if addresses(cell)})
    for number, cells in members:
        text = shown[number].text.strip()[:100]
        found = list(dict.fromkeys(a for cell in cells for a in addresses(cell)))
        words = [c.removeprefix("name=").rstrip(":") for c in cells if c and not addresses(c) and "://" not in c]
        broken = [word for word in words if _is_meant_for_address(word) and not is_name(word)]
        broken += [
            cell for n, cell in enumerate(cells) if is_damaged(cell) or (n in columns and is_spreadsheet_number(cell))
        ]
        broken += [grown_together(cells, found)] if len(cells) < width else []
        told = [word for word in words if is_title(word)]
        names = _names([word for word in words if is_name(word) and not is_address(word)], cells, reading)
        names = ["vip"] if kind == "vip" and len(names) != 1 else names
        urls = [cell for cell in cells if "://" in cell]
        if word := next(filter(None, broken), ""):
            reading.refuse(f"{word} is not an IP address: {text}", number, advice(word) or HINT, code="address-not-ip")
        elif not found:
            reading.refuse(f"this line has no IP address: {text}", number, HINT, code="table-address-missing")
        elif _has_hole(cells, columns):
            fact = f"the first address is empty in this line, but not in other lines: {text}"
            reading.refuse(
                fact,
                number,
                f"add the old address, or list the columns with `{OPTION} name,old,new`",
                code="table-first-address-empty",
            )
        elif told:
            fact = f"the word '{told[0]}' looks like an address label, but is not followed by = or a colon: {text}"
            reading.refuse(
                fact,
                number,
                f"write NAME old=ADDRESS new=ADDRESS, or list the columns with `{OPTION} {_order(cells)}`",
                code="table-label-without-separator",
            )
        elif not names:
            reading.refuse(f"this line has no member name: {text}", number, HINT, code="table-name-missing")
        elif len(names) > 1:
            if not is_asked:
                _ask(cells, names, text, number, reading)
            is_asked = True
        elif len(found) > 2 or (len(found) > 1 and urls):
            fact = f"expected one old and one new address, but found {len(found)} addresses in this line: {text}"
            reading.refuse(
                fact,
                number,
                f"remove the extra addresses, or list the columns with `{OPTION} {_order(cells)}`",
                code="table-too-many-addresses",
            )
        else:
            reading.take(number, Row(names[0], found[0], found[1] if len(found) == 2 else None), kind)


def _names(words: list[str], cells: tuple[str, ...], reading: Reading) -> list[str]:
    """The words that can be the name: the one before the addresses, where there is one; no running number."""
    first = next((n for n, cell in enumerate(cells) if addresses(cell)), 0)
    ahead = [cell.rstrip(":") for cell in cells[:first]]
    counts = [word for word in words if NUMBER.fullmatch(word) and word not in ahead[1:]]
    names = list(dict.fromkeys(word for word in words if word not in counts and not is_title(word))) or counts[:1]
    known = [name for name in names if name in ahead]
    if len(names) == 1 or len(known) != 1 or meaning(known[0].rstrip("-_0123456789"), False) == "other":
        return names
    reading.note(
        "the table has no header, so the word before the addresses was used as the name. Words after the "
        "addresses were ignored"
    )
    return known


def _has_hole(cells: tuple[str, ...], columns: list[int]) -> bool:
    """An empty cell before an address, in a column where other lines have one."""
    last = max((n for n, cell in enumerate(cells) if addresses(cell)), default=0)
    return any(n < last and is_placeholder(cells[n]) for n in columns)


def _order(cells: tuple[str, ...]) -> str:
    """The columns by their shape: what the option would say."""
    roles = iter(("old", "new"))
    has_name, said = False, []
    for cell in cells:
        if addresses(cell):
            said.append(next(roles, "-"))
        else:
            said.append("-" if has_name or not is_name(cell) else "name")
            has_name = has_name or is_name(cell)
    return ",".join(said)


def _ask(cells: tuple[str, ...], names: list[str], text: str, number: int, reading: Reading) -> None:
    at = [n for n, cell in enumerate(cells) if addresses(cell)][:2]
    takes = []
    for name in names[:3]:
        where = next(n for n, cell in enumerate(cells) if cleaned(cell).removeprefix("name=").rstrip(":") == name)
        roles = {"name": where, **dict(zip(("old", "new"), at, strict=False))}
        values = " -> ".join(cells[n] for n in at)
        takes.append(f"`{option(Grid(tuple('' for _ in cells), ((number, cells),)), roles)}` gives {name} {values}")
    fact = f"the table has no header, and the member name could be {' or '.join(names[:3])}: {text}"
    reading.refuse(fact, number, "; ".join(takes), code="table-name-ambiguous")
