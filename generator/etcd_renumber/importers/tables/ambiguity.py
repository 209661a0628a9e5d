"""Reports columns whose meaning is unclear or doubtful, and suggests values for --columns."""

from __future__ import annotations

import re
from dataclasses import replace

from etcd_renumber.importers.options import COLUMNS_OPTION
from etcd_renumber.importers.results import TableBuilder
from etcd_renumber.importers.tables.cells import Cells, addresses_of
from etcd_renumber.importers.tables.columns import Candidates, ColumnRoles, Grid
from etcd_renumber.importers.tables.titles import is_external, meaning_of

ROLE_DESCRIPTIONS = {"name": "the name", "old": "the old address", "new": "the new address"}


def report_ambiguity(grid: Grid, candidates: Candidates, builder: TableBuilder) -> None:
    """Report what is unclear about the name and about the addresses. Each hint shows its result for one row."""
    address_columns = list(dict.fromkeys((*candidates.olds, *candidates.news, *candidates.others)))
    grid = replace(grid, rows=(_example_row(grid, address_columns), *grid.rows))
    line = grid.rows[0][0]
    are_addresses_clear = len(candidates.olds) == 1 and len(candidates.news) < 2 and not candidates.others
    if len(candidates.names) != 1:
        if candidates.names:
            code = "table-name-ambiguous"
            fact = f"{_describe_columns(grid, candidates.names)} could each be the member name"
        else:
            code, fact = _explain_missing_name(grid)
        if are_addresses_clear:
            new = candidates.news[0] if candidates.news else None
            suggestions = [_column_roles(name, candidates.olds[0], new) for name in candidates.names]
        else:
            suggestions = [{"name": name} for name in candidates.names]
        hint = (
            format_suggestions(grid, suggestions) or f"add the names, or select them with `{COLUMNS_OPTION} name=TITLE`"
        )
        builder.refuse(fact, line, hint, code=code)
    if not are_addresses_clear:
        _report_addresses(grid, candidates, address_columns, builder)


def _report_addresses(grid: Grid, candidates: Candidates, columns: list[int], builder: TableBuilder) -> None:
    """Report why the old and the new address cannot be selected from these columns of addresses."""
    line = grid.rows[0][0]
    name = candidates.names[0] if candidates.names else None
    if not columns:
        fact = f"no {grid.noun} contains IP addresses"
        builder.refuse(fact, line, "add the members' old addresses", code="table-address-column-missing")
    elif not candidates.olds and len(columns) == 1:
        fact = (
            f"the title of {_describe_columns(grid, columns)} marks it as the new address, but there is no old address"
        )
        hint = "add the members' old addresses, which etcd uses now"
        builder.refuse(fact, line, hint, code="table-old-column-missing")
    elif len(candidates.olds) == len(candidates.news) == 1:
        fact = (
            f"{_describe_columns(grid, candidates.others)} contains addresses but is neither the old nor the new "
            f"address ({len(columns)} addresses per member)"
        )
        hint = format_suggestions(grid, [_column_roles(name, candidates.olds[0], candidates.news[0])])
        builder.refuse(fact, line, hint, code="table-extra-address-column")
    else:
        fact = (
            f"{_describe_columns(grid, columns)} contain different addresses, "
            "and it is not clear which are old and which are new"
        )
        hint = format_suggestions(grid, _suggest_addresses(grid, candidates, columns, name))
        builder.refuse(fact, line, hint, code="table-addresses-ambiguous")


def _suggest_addresses(grid: Grid, candidates: Candidates, columns: list[int], name: int | None) -> list[ColumnRoles]:
    """Return the likely ways to read these columns of addresses."""
    internal = [n for n in columns if not is_external(grid.titles[n])]
    if len(internal) == 2:
        preferred = sorted(internal, key=lambda n: n not in candidates.olds)
    else:
        preferred = list(candidates.olds) or internal
    olds = [n for n in preferred if n in internal and n not in candidates.news] or candidates.olds or columns
    news = candidates.news or internal
    old_and_new = [_column_roles(name, old, new) for old in olds for new in news if old != new][:3]
    if grid.noun == "column" and internal == columns:
        return old_and_new
    only_old = [_column_roles(name, n, None) for n in internal or columns if n not in candidates.news]
    return only_old + old_and_new


def _example_row(grid: Grid, columns: list[int]) -> Cells:
    """Return the first row in which these columns differ, so that each suggestion shows a different result."""
    for row in grid.rows:
        cells = [row[1][n] for n in columns if n < len(row[1]) and row[1][n]]
        if len(set(cells)) == len(columns):
            return row
    return grid.rows[0]


def format_columns_option(grid: Grid, roles: ColumnRoles) -> str:
    """Return the --columns option for these roles, either in the order of the columns or by title."""
    if grid.noun != "column" or "old" not in roles:
        return f"{COLUMNS_OPTION} " + ",".join(f"{role}={grid.titles[n]}" for role, n in roles.items())
    role_by_column = {n: role for role, n in roles.items()}
    width = max(len(grid.titles), *(len(cells) for _, cells in grid.rows))
    return f"{COLUMNS_OPTION} " + ",".join(role_by_column.get(n, "-") for n in range(width))


def format_suggestions(grid: Grid, suggestions: list[ColumnRoles]) -> str:
    """Return the option for each suggestion, with its result for the first row."""
    cells = grid.rows[0][1]
    texts = []
    for roles in suggestions:
        values = {role: cells[n] if n < len(cells) else "" for role, n in roles.items()}
        result = f"{values.get('name', 'NAME')} {values.get('old', '')}"
        if "new" in values:
            result += f" -> {values['new']}"
        if "name" in roles or grid.noun != "column":
            texts.append(f"`{format_columns_option(grid, roles)}` gives {result.strip()}")
    return "; ".join(texts)


def _column_roles(name: int | None, old: int | None, new: int | None) -> ColumnRoles:
    return {role: n for role, n in (("name", name), ("old", old), ("new", new)) if n is not None}


def _explain_missing_name(grid: Grid) -> tuple[str, str]:
    """Return the code and the message for a table without member names."""
    for n, title in enumerate(grid.titles):
        if title and not any(grid.column(n)) and meaning_of(title, False) == "name":
            fact = f"the {grid.noun} {title} is empty, and no other {grid.noun} contains the member name"
            return "table-name-column-empty", fact
    titles = ", ".join(title for title in grid.titles if title)
    return "table-name-column-missing", f"no {grid.noun} contains the member name. The {grid.noun}s are: {titles}"


def _describe_columns(grid: Grid, numbers: list[int] | tuple[int, ...]) -> str:
    """Return the title and the first cell of these columns: `old (10.20.0.11) and ip (10.30.0.11)`."""
    cells = grid.rows[0][1]
    words = [f"{grid.titles[n] or f'{grid.noun} {n + 1}'} ({cells[n] if n < len(cells) else ''})" for n in numbers]
    return " and ".join([", ".join(words[:-1]), words[-1]] if len(words) > 1 else words)


def _any_word(latin: str, chinese: str) -> re.Pattern[str]:
    """Return a pattern that finds one of the words in `New iLO IP`, `new_ilo_ip`, `NewILOIP` and `新带外IP`."""
    return re.compile(rf"(?:(?<![a-z])|(?<=old|new))({latin})(?:ip|address|addr)?(?![a-z])|({chinese})")


# A management controller or another device. This is never the node's own address.
OTHER_DEVICE = _any_word(
    "ilo|ilom|idrac|drac|bmc|ipmi|imm|xcc|cimc|irmc|redfish|oob|out.of.band|console|pdu|switch|router|dns|nameserver"
    "|ntp|proxy|bastion|vip|lb|load.?balancer|hypervisor|esxi?",
    "带外|帶外|负载均衡",
)
# One of several networks of a host. etcd may use any of them, but the old and the new column must mean the same one.
NETWORK = _any_word(
    "public|external|floating|elastic|nat|vpn|wan|mgmt|mgt|management|storage|san|iscsi|nfs|ceph|backup|pxe|pod",
    "公网|外网|浮动|管理|存储|备份",
)
SYNONYMS = {"mgt": "mgmt", "management": "mgmt", "external": "public"}


def refuse_doubtful_columns(grid: Grid, roles: ColumnRoles, builder: TableBuilder) -> bool:
    """Record an error, and return true, if a title such as `New iLO IP` suggests another device or network.

    Columns that the user selected are not checked.
    """
    filled = {side: roles[side] for side in ("old", "new") if side in roles and _is_filled(grid, roles[side])}
    networks = {side: _keywords_in(NETWORK, grid.titles[column]) for side, column in filled.items()}
    for side, column in filled.items():
        unshared = networks[side] - networks.get("new" if side == "old" else "old", networks[side])
        if side in builder.options.titles or not (unshared or _keywords_in(OTHER_DEVICE, grid.titles[column])):
            continue
        hint = f"select the {grid.noun}s yourself: {format_suggestions(grid, [roles])}"
        if side == "new" and grid.noun == "column":
            hint += f"; {format_suggestions(grid, [{'name': roles['name'], 'old': roles['old']}])}"
        builder.refuse(
            f"the {grid.noun} {grid.titles[column]} may not contain {ROLE_DESCRIPTIONS[side]} of the node itself",
            grid.rows[0][0],
            hint,
            code="table-address-column-doubtful",
        )
        return True
    return False


def _is_filled(grid: Grid, column: int) -> bool:
    return any(map(addresses_of, grid.column(column)))


def _keywords_in(pattern: re.Pattern[str], title: str) -> set[str]:
    spellings = (title, re.sub(r"(?<=[a-z])(?=[A-Z])", " ", title))
    words = (latin or chinese for text in spellings for latin, chinese in pattern.findall(text.casefold()))
    return {SYNONYMS.get(word, word) for word in words}
