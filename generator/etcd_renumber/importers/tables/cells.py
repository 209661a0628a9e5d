"""Splits the lines of a table into cells, and recognizes the addresses and names in them."""

from __future__ import annotations

import csv
import re
import unicodedata
from contextlib import suppress
from functools import lru_cache
from ipaddress import ip_address, ip_network

from etcd_renumber.importers.results import Line
from etcd_renumber.importers.tables.titles import is_title_suffix, is_title_with_network
from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.mapping_types import NAME, NODE_NAME

# The number of a line, and its cells.
Cells = tuple[int, tuple[str, ...]]
# What people write for a value that they do not know.
EMPTY = re.compile(
    r"|[-\u2013\u2014?~/]+|n/?a|none|<none>|null|unknown|tbd|todo|待定|无|未知|unknown: write it into mapping\.yaml",
    re.I,
)
QUOTES = "\"'` \t"
NETMASKS = ip_network("255.0.0.0/8")
DOTTED_NUMBERS = re.compile(r"\d+(\.\d+){3,}(/\d+)?")
NUMBER = re.compile(r"[#(]?\d+[.):]?")
ADDRESS_CELL = re.compile(r"\[?([0-9A-Fa-f:.]+)\]?(?:/\d+|:\d+)?")
RULER = re.compile(r"[\s|+:=-]*")
LABEL = re.compile(r"^(\s*(?:[-*]\s+)?)([^\s:,;|=]+)\s*[:=]\s*(?=\S)")
# 2001:db8::1 in `"2001:db8::1",cp1`, whose first group is not a label
LEADING_ADDRESS = re.compile(r"""["'`*~(\[]*([0-9A-Fa-f:.]+)""")
# ASCII for the ideographic comma and for box-drawing characters (etcdctl 3.7). NFKC converts the rest, such as U+FF0C.
TO_ASCII = str.maketrans(
    {"、": ",", **dict.fromkeys("│┃║", "|"), **dict.fromkeys("─━═", "-"), **dict.fromkeys("┌┬┐├┼┤└┴┘╔╦╗╠╬╣╚╩╝", "+")}
)
TWO_WAY_ARROW = re.compile(r"<[-=\u2013\u2014]+>|↔|⇔|⟷")
# NEW <- OLD
LEFT_ARROW = re.compile(r"<[-=\u2013\u2014]+|←|⇐|⟵|⬅")
RIGHT_ARROW = re.compile(r"(?:[-=\u2013\u2014]+>|→|⇒|➜|⟶)")
# **192.168.110.10**, in Markdown or Jira
EMPHASIS = re.compile(r"(\*\*|__|\*)([^*]+)\1")
# ~~192.168.100.10~~
STRUCK_OUT = re.compile(r"~~([^~]+)~~")
# ||Host||Old IP||New IP||
JIRA_HEADER = re.compile(r"\s*(\|\|[^|]+)+\|\|\s*")
SEPARATOR = re.compile(r"[,;|\t]")
WORD_IN_LINE = re.compile(r"[^,;|\s]+")
# Several rules look at each cell of a table, and parsing an address is slow.
CACHED_CELLS = 65_536
# The colour codes in the log of a terminal session.
COLOURS = re.compile(r"\x1b\[[0-9;]*[mK]")


def normalize_text(text: str) -> str:
    """Remove colour codes, and convert full-width and box-drawing characters to ASCII. Line numbers do not change."""
    return unicodedata.normalize("NFKC", COLOURS.sub("", text).removeprefix("\ufeff").translate(TO_ASCII))


def addresses_of(cell: str) -> list[Address]:
    """Return the addresses in a cell, each once. Netmasks are left out."""
    return list(_parse_addresses(cell))


@lru_cache(maxsize=CACHED_CELLS)
def _parse_addresses(cell: str) -> tuple[Address, ...]:
    unique = dict.fromkeys(address for address, _ in addresses_in(cell))
    return tuple(address for address in unique if address not in NETMASKS)


def has_address(cell: str) -> bool:
    """Return whether a cell contains an address, even an invalid one such as 192.168.100.300."""
    return bool(addresses_of(cell)) or is_invalid_address(cell)


def is_invalid_address(cell: str) -> bool:
    """Return whether a cell consists of four or more numbers with dots between them, but is not an address."""
    return bool(DOTTED_NUMBERS.fullmatch(cell)) and not is_address(cell)


@lru_cache(maxsize=CACHED_CELLS)
def is_address(cell: str) -> bool:
    """Return whether a cell is exactly one address. Brackets, a port and a prefix length are allowed."""
    match = ADDRESS_CELL.fullmatch(cell)
    try:
        return bool(match and ip_address(match[1]))
    except ValueError:
        return bool(match) and bool(addresses_of(cell))


def is_name(cell: str) -> bool:
    """Return whether a member may have this name. This is also true for an address or a number."""
    return bool(NAME.fullmatch(cell))


def is_node_name(cell: str) -> bool:
    """Return whether a Node may have this name. It may be longer than a member's."""
    return bool(NODE_NAME.fullmatch(cell))


def strip_markup(cell: str) -> str:
    """Return a cell without spaces, quotes and emphasis around it."""
    cell = cell.strip(QUOTES)
    return emphasized[2].strip(QUOTES) if (emphasized := EMPHASIS.fullmatch(cell)) else cell


def strip_strikethrough(cell: str) -> str:
    """Return a cell without Markdown's strikethrough, with which people mark an old address."""
    return struck[1] if (struck := STRUCK_OUT.fullmatch(cell)) else cell


def cells_of(lines: list[Line]) -> list[Cells]:
    """Split each line into cells.

    The separator is the first of `|`, tab, `;` and `,` that appears in every line with an address, or else spaces.
    If that gives a row without a name and an address, the line is split at all of these characters.
    """
    if lines and (declared := re.fullmatch(r"sep=(.)", lines[0].text.strip(), re.IGNORECASE)):
        return _split_csv(lines[1:], declared[1])
    lines = [_without_jira_header(line) for line in lines]
    separator = _common_separator([line for line in lines if addresses_of(line.text)])
    if separator is None:
        return _split_at_spaces(lines)
    rows = _split_csv(lines, separator)
    if separator == "|":
        rows = [(number, _trim_outer_cells(cells)) for number, cells in rows]
    host_rows = [cells for _, cells in rows if any(map(_has_host_address, cells))]
    if all("" in cells or _has_name_and_address(cells) for cells in host_rows):
        return rows
    return [(line.number, tuple(words_of(line.text))) for line in lines]


def _common_separator(lines: list[Line]) -> str | None:
    for separator in "|\t;,":
        if lines and all(separator in line.text for line in lines):
            return separator
    return None


def _has_host_address(cell: str) -> bool:
    return bool(addresses_of(cell)) and not is_title_with_network(cell)


def strip_label_colon(text: str) -> str:
    """Convert `cp1: ADDRESS` to `cp1 ADDRESS`. An IPv6 address at the start of the line is not changed."""
    match = LABEL.match(text)
    if not match or not re.match(r"[\[\d:A-Fa-f]", text[match.end() :]):
        return text
    first = LEADING_ADDRESS.match(text, match.start(2))
    if is_address(text.split()[0]) or (first and any(address.version == 6 for address in addresses_of(first[1]))):
        return text
    return f"{match[1]}{match[2]} {text[match.end() :]}"


def is_address_or_url(cell: str) -> bool:
    """Return whether a cell is an address or a URL with an address. A remark in parentheses may follow."""
    alone = strip_strikethrough(cell.partition("(")[0].rstrip() if cell.endswith(")") else cell)
    return bool(addresses_of(alone)) and (is_address(alone) or ("://" in alone and " " not in alone))


def _without_jira_header(line: Line) -> Line:
    is_header = JIRA_HEADER.fullmatch(line.text) and not any(map(is_address, words_of(line.text)))
    return Line(line.number, line.text.replace("||", "|")) if is_header else line


def _has_name_and_address(cells: tuple[str, ...]) -> bool:
    """Return whether a row has a name and an address. Two addresses also count, since one may be the name."""
    address_cells = [cell for cell in cells if is_address_or_url(cell)]
    return bool(address_cells) and (
        len(address_cells) > 1 or any(is_name(cell) and not is_address(cell) for cell in cells)
    )


def _split_csv(lines: list[Line], separator: str) -> list[Cells]:
    """Return the rows of a CSV. If a quote is never closed, split into words, so that it does not hide later rows."""
    # The extra line is a row of its own unless a quote is still open.
    reader = csv.reader([*(f"{line.text}\n" for line in lines), "end"], delimiter=separator)
    rows: list[Cells] = []
    row_start = 0
    with suppress(csv.Error):
        for cells in reader:
            if row_start == len(lines):
                return [row for row in rows if any(row[1])]
            rows.append((lines[row_start].number, tuple(strip_markup(" ".join(cell.split())) for cell in cells)))
            row_start = reader.line_num
    return [(line.number, tuple(words_of(line.text))) for line in lines]


def _split_at_spaces(lines: list[Line]) -> list[Cells]:
    """Split lines into words. In a possible header, words are joined until it is as wide as the hosts' rows."""
    rows = [tuple(words_of(_without_comment(line.text))) for line in lines]
    host_indexes = [index for index, cells in enumerate(rows) if any(map(has_address, cells))]
    if host_indexes:
        widest = max(host_indexes, key=lambda index: len(rows[index]))
        columns = _spans(lines[widest].text)
        for index in host_indexes:
            if len(rows[index]) < len(columns):
                rows[index] = _with_empty_cells(rows[index], _spans(lines[index].text), columns)
    widths = {len(rows[index]) for index in host_indexes}
    for index, cells in enumerate(rows):
        if len(widths) == 1 and len(cells) > max(widths) and not any(map(has_address, cells)):
            titles = split_at_gaps(lines[index].text)
            rows[index] = titles if len(titles) in widths else _join_titles(cells)
    return [(line.number, cells) for line, cells in zip(lines, rows, strict=True)]


def _spans(text: str) -> list[tuple[int, int]]:
    """Return where each word starts and ends on the screen."""
    return [word.span() for word in WORD_IN_LINE.finditer(_without_comment(text).expandtabs())]


def _with_empty_cells(
    cells: tuple[str, ...], spans: list[tuple[int, int]], columns: list[tuple[int, int]]
) -> tuple[str, ...]:
    """Return a short row with its empty cells, if each of its words is aligned with a column of the widest row."""
    if len(spans) != len(cells):
        return cells
    aligned: list[str] = []
    for cell, (start, end) in zip(cells, spans, strict=True):
        while len(aligned) < len(columns) and columns[len(aligned)][1] <= start:
            aligned.append("")
        if len(aligned) == len(columns) or not (start == columns[len(aligned)][0] or end == columns[len(aligned)][1]):
            return cells
        aligned.append(cell)
    return tuple(aligned)


def split_at_gaps(text: str) -> tuple[str, ...]:
    """Split a line at tabs, and at two or more spaces."""
    return tuple(re.split(r"\s{2,}|\t", text.strip()))


def _join_titles(words: tuple[str, ...]) -> tuple[str, ...]:
    """Join the words of titles such as `old IP` and `node name`."""
    joined: list[str] = []
    for word in words:
        if joined and is_title_suffix(word):
            joined[-1] += f" {word}"
        else:
            joined.append(word)
    return tuple(joined)


def _without_comment(text: str) -> str:
    """Remove the comment from a host's line. A header is not changed, because # can be a title."""
    before = text.partition(" #")[0]
    return before if addresses_of(before) else text


def words_of(text: str) -> list[str]:
    """Return the words of a line, whatever separates them."""
    return [cell for word in WORD_IN_LINE.findall(text) if (cell := strip_markup(word).strip("()"))]


def _trim_outer_cells(cells: tuple[str, ...]) -> tuple[str, ...]:
    """Remove the empty cells before the first and after the last bar of `| a | b |`."""
    start = 1 if cells and not cells[0] else 0
    end = len(cells) - 1 if cells and not cells[-1] else len(cells)
    return cells[start:end]
