"""What is said where a table can be meant in two ways: what would be taken, and the option that decides."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.importers.cells import Cells
from etcd_renumber.importers.choice import OPTION
from etcd_renumber.importers.columns import Candidates, Grid, Roles
from etcd_renumber.importers.reading import Reading
from etcd_renumber.importers.titles import is_outside, meaning

WORDS = {"name": "the name", "old": "the old address", "new": "the new address"}


def ask(grid: Grid, can: Candidates, reading: Reading) -> None:
    """One problem for the name and one for the addresses, each with what the first row would become."""
    name = can.names[0] if can.names else None
    held = [n for n in dict.fromkeys((*can.olds, *can.news, *can.others))]
    grid = replace(grid, rows=(_telling(grid, held), *grid.rows))
    line = grid.rows[0][0]
    if len(can.names) != 1:
        if can.names:
            code, fact = "table-name-ambiguous", f"{_listed(grid, can.names)} could each be the member name"
        else:
            code, fact = _no_name(grid)
        is_open = len(can.olds) != 1 or len(can.news) > 1 or bool(can.others)
        takes = [{"name": n} if is_open else _with(name=n, held=held, can=can) for n in can.names]
        reading.refuse(
            fact, line, offers(grid, takes) or f"add the names, or select them with `{OPTION} name=TITLE`", code=code
        )
    if not held:
        reading.refuse(
            f"no {grid.what} contains IP addresses",
            line,
            "add the members' old addresses",
            code="table-address-column-missing",
        )
    elif not can.olds and len(held) == 1:
        fact = f"the title of {_listed(grid, held)} marks it as the new address, but there is no old address"
        reading.refuse(
            fact, line, "add the members' old addresses, which etcd uses now", code="table-old-column-missing"
        )
    elif len(can.olds) != 1 or len(can.news) > 1 or can.others:
        known = (*can.olds, *can.news)
        if len(can.olds) == len(can.news) == 1:
            code = "table-extra-address-column"
            fact = (
                f"{_listed(grid, can.others)} contains addresses but is neither the old nor the new address "
                f"({len(held)} addresses per member)"
            )
            takes = [_with(name=name, held=list(known), can=can)]
        else:
            code = "table-addresses-ambiguous"
            fact = f"{_listed(grid, held)} contain different addresses, and it is not clear which are old and which are new"
            inside = [n for n in held if not is_outside(grid.titles[n])]
            first = sorted(inside, key=lambda n: n not in can.olds) if len(inside) == 2 else can.olds or inside
            olds = [n for n in first if n in inside and n not in can.news] or can.olds or held
            pairs = [(a, b) for a in olds for b in can.news or inside if a != b]
            both = [_roles(name, a, b) for a, b in pairs[:3]]
            one = [_roles(name, n, None) for n in inside or held if n not in can.news]
            takes = both if grid.what == "column" and inside == held else one + both
        reading.refuse(fact, line, offers(grid, takes), code=code)


def _telling(grid: Grid, held: list[int]) -> Cells:
    """The first row in which these columns differ, so that it shows what each way would take."""
    for row in grid.rows:
        cells = [row[1][n] for n in held if n < len(row[1]) and row[1][n]]
        if len(set(cells)) == len(held):
            return row
    return grid.rows[0]


def option(grid: Grid, roles: Roles) -> str:
    """The option that says these roles: in the order of the columns, or by the names of variables."""
    if grid.what != "column" or "old" not in roles:
        return f"{OPTION} " + ",".join(f"{role}={grid.titles[n]}" for role, n in roles.items())
    said = {n: role for role, n in roles.items()}
    width = max(len(grid.titles), *(len(cells) for _, cells in grid.rows))
    return f"{OPTION} " + ",".join(said.get(n, "-") for n in range(width))


def offers(grid: Grid, takes: list[Roles]) -> str:
    """Return the option for each of these readings, with its result for the first row."""
    cells = grid.rows[0][1]
    said = []
    for roles in takes:
        cell = {role: cells[n] if n < len(cells) else "" for role, n in roles.items()}
        what = f"{cell.get('name', 'NAME')} {cell.get('old', '')}" + (f" -> {cell['new']}" if "new" in cell else "")
        if "name" in roles or grid.what != "column":
            said.append(f"`{option(grid, roles)}` gives {what.strip()}")
    return "; ".join(said)


def _with(name: int | None, held: list[int], can: Candidates) -> Roles:
    old = can.olds[0] if can.olds else held[0] if held else None
    new = can.news[0] if can.news else next((n for n in held if n != old), None)
    return _roles(name, old, new)


def _roles(name: int | None, old: int | None, new: int | None) -> Roles:
    return {role: n for role, n in (("name", name), ("old", old), ("new", new)) if n is not None}


def _no_name(grid: Grid) -> tuple[str, str]:
    """Return the code and the message for a table without member names."""
    if empty := [
        title
        for n, title in enumerate(grid.titles)
        if title and not any(grid.column(n)) and meaning(title, False) == "name"
    ]:
        fact = f"the {grid.what} {empty[0]} is empty, and no other {grid.what} contains the member name"
        return "table-name-column-empty", fact
    titles = ", ".join(title for title in grid.titles if title)
    return "table-name-column-missing", f"no {grid.what} contains the member name. The {grid.what}s are: {titles}"


def _listed(grid: Grid, numbers: list[int] | tuple[int, ...]) -> str:
    """`old (10.20.0.11) and ip (10.30.0.11)`: title and first cell of these columns."""
    cells = grid.rows[0][1]
    words = [f"{grid.titles[n] or f'{grid.what} {n + 1}'} ({cells[n] if n < len(cells) else ''})" for n in numbers]
    return " and ".join([", ".join(words[:-1]), words[-1]] if len(words) > 1 else words)
