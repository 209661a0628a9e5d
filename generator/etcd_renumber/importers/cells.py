"""The lines of a table as cells: which sign separates them, what a cell holds."""

from __future__ import annotations

import csv
import re
import unicodedata
from contextlib import suppress
from functools import lru_cache
from ipaddress import ip_address, ip_network

from etcd_renumber.importers.reading import NAME, Line
from etcd_renumber.importers.titles import is_suffix, is_title_with_network
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Address
from etcd_renumber.model.mapping_types import NODE_NAME

Cells = tuple[int, tuple[str, ...]]  # the number of the line, and its cells
EMPTY = re.compile(
    r"|[-\u2013\u2014?~/]+|n/?a|none|<none>|null|unknown|tbd|todo|待定|无|未知|unknown: write it into mapping\.yaml",
    re.I,
)
QUOTES = "\"'` \t"
NETMASKS = ip_network("255.0.0.0/8")
BROKEN = re.compile(r"\d+(\.\d+){3,}(/\d+)?")
NUMBER = re.compile(r"[#(]?\d+[.):]?")
WORD = re.compile(r"\[?([0-9A-Fa-f:.]+)\]?(?:/\d+|:\d+)?")
RULER = re.compile(r"[\s|+:=-]*")
LABEL = re.compile(r"^(\s*(?:[-*]\s+)?)([^\s:,;|=]+)\s*[:=]\s*(?=\S)")
# 2001:db8::1 in `"2001:db8::1",cp1`, whose first group is not a label
LEADING_ADDRESS = re.compile(r"""["'`*~(\[]*([0-9A-Fa-f:.]+)""")
# Lines of full-width input and of drawn tables (etcdctl 3.7) as ASCII has them; NFKC does the rest (U+FF0C and the like).
DRAWN = str.maketrans(
    {"、": ",", **dict.fromkeys("│┃║", "|"), **dict.fromkeys("─━═", "-"), **dict.fromkeys("┌┬┐├┼┤└┴┘╔╦╗╠╬╣╚╩╝", "+")}
)
BOTH_WAYS = re.compile(r"<[-=\u2013\u2014]+>|↔|⇔|⟷")
BACK = re.compile(r"<[-=\u2013\u2014]+|←|⇐|⟵|⬅")  # from the old address, which stands behind it
ARROWS = re.compile(r"(?:[-=\u2013\u2014]+>|→|⇒|➜|⟶)")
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
COLOURS = re.compile(r"\x1b\[[0-9;]*[mK]")  # of a terminal, as a log of its session keeps them


def plain(text: str) -> str:
    """The text with ASCII punctuation instead of full-width and drawn one, and without colours; its lines stay."""
    return unicodedata.normalize("NFKC", COLOURS.sub("", text).removeprefix("\ufeff").translate(DRAWN))


def addresses(cell: str) -> list[Address]:
    """The addresses in a cell, each once. A netmask is none of a host."""
    return list(_addresses(cell))


@lru_cache(maxsize=CACHED_CELLS)
def _addresses(cell: str) -> tuple[Address, ...]:
    found = dict.fromkeys(address for address, _ in addresses_in(cell))
    return tuple(address for address in found if address not in NETMASKS)


def holds_address(cell: str) -> bool:
    """An address, or what was meant for one (192.168.100.300)."""
    return bool(addresses(cell)) or is_broken(cell)


def is_broken(cell: str) -> bool:
    """Four numbers or more with dots between, that are no address."""
    return bool(BROKEN.fullmatch(cell)) and not is_address(cell)


@lru_cache(maxsize=CACHED_CELLS)
def is_address(cell: str) -> bool:
    """One address and nothing else but its brackets, port or prefix length."""
    match = WORD.fullmatch(cell)
    try:
        return bool(match and ip_address(match[1]))
    except ValueError:
        return bool(match) and bool(addresses(cell))


def is_name(cell: str) -> bool:
    """A word that a member may have as its name, an address or a number among them."""
    return bool(NAME.fullmatch(cell))


def is_node_name(cell: str) -> bool:
    """Return whether a Node may have this name. It may be longer than a member's."""
    return bool(NODE_NAME.fullmatch(cell))


def cleaned(cell: str) -> str:
    """Return a cell without spaces, quotes and emphasis around it."""
    cell = cell.strip(QUOTES)
    return emphasized[2].strip(QUOTES) if (emphasized := EMPHASIS.fullmatch(cell)) else cell


def not_struck_out(cell: str) -> str:
    """Return a cell without Markdown's strikethrough, with which people mark an old address."""
    return struck[1] if (struck := STRUCK_OUT.fullmatch(cell)) else cell


def cells_of(lines: list[Line]) -> list[Cells]:
    """Each line as its cells, by the separator that all lines with an address have: | tab ; , or blanks.

    A row without a cell for the name and one for an address shows that it was another one: then each of them separates.
    """
    if lines and (named := re.fullmatch(r"sep=(.)", lines[0].text.strip(), re.IGNORECASE)):
        return _by_csv(lines[1:], named[1])
    lines = [_without_jira_header(line) for line in lines]
    holding = [line for line in lines if addresses(line.text)]
    for sign in "|\t;,":
        if holding and all(sign in line.text for line in holding):
            rows = [(n, _trimmed(cells) if sign == "|" else cells) for n, cells in _by_csv(lines, sign)]
            if all(
                "" in c or _has_both(c)
                for _, c in rows
                if any(addresses(x) and not is_title_with_network(x) for x in c)
            ):
                return rows
            break
    else:
        return _by_blanks(lines)
    return [(line.number, tuple(words_of(line.text))) for line in lines]


def labelled(text: str) -> str:
    """`cp1: ADDRESS` as `cp1 ADDRESS`; an IPv6 address at the beginning stays."""
    match = LABEL.match(text)
    if not match or not re.match(r"[\[\d:A-Fa-f]", text[match.end() :]):
        return text
    first = LEADING_ADDRESS.match(text, match.start(2))
    if is_address(text.split()[0]) or (first and any(address.version == 6 for address in addresses(first[1]))):
        return text
    return f"{match[1]}{match[2]} {text[match.end() :]}"


def is_of_address(cell: str) -> bool:
    """An address or its URL, with nothing beside it but what stands in brackets."""
    alone = not_struck_out(cell.partition("(")[0].rstrip() if cell.endswith(")") else cell)
    return bool(addresses(alone)) and (is_address(alone) or ("://" in alone and " " not in alone))


def _without_jira_header(line: Line) -> Line:
    is_header = JIRA_HEADER.fullmatch(line.text) and not any(map(is_address, words_of(line.text)))
    return Line(line.number, line.text.replace("||", "|")) if is_header else line


def _has_both(cells: tuple[str, ...]) -> bool:
    """A cell with one word, and one with an address; or two addresses, one of which may be a name."""
    said = [cell for cell in cells if is_of_address(cell)]
    return bool(said) and (len(said) > 1 or any(is_name(cell) and not is_address(cell) for cell in cells))


def _by_csv(lines: list[Line], sign: str) -> list[Cells]:
    """Return the rows of a CSV. If a quote is never closed, it must not hide the later rows, so words are returned."""
    # The extra line is a row of its own unless a quote is still open.
    reader = csv.reader([*(f"{line.text}\n" for line in lines), "end"], delimiter=sign)
    rows: list[Cells] = []
    begun = 0
    with suppress(csv.Error):
        for cells in reader:
            if begun == len(lines):
                return [row for row in rows if any(row[1])]
            rows.append((lines[begun].number, tuple(cleaned(" ".join(cell.split())) for cell in cells)))
            begun = reader.line_num
    return [(line.number, tuple(words_of(line.text))) for line in lines]


def _by_blanks(lines: list[Line]) -> list[Cells]:
    """Words; those of a line without addresses, which may be the titles, are put together to the others' number."""
    rows = [(line.number, tuple(words_of(_without_comment(line.text)))) for line in lines]
    hosts = [n for n, (_, cells) in enumerate(rows) if any(map(holds_address, cells))]
    columns = _spans(lines[max(hosts, key=lambda n: len(rows[n][1]))].text) if hosts else []
    for n in hosts:
        if len(rows[n][1]) < len(columns):
            rows[n] = (rows[n][0], _with_empty_cells(rows[n][1], _spans(lines[n].text), columns))
    widths = {len(rows[n][1]) for n in hosts}
    for number, (line, cells) in enumerate(rows):
        if len(widths) == 1 and len(cells) > max(widths) and not any(map(holds_address, cells)):
            apart = columns_apart(lines[number].text)
            rows[number] = (line, apart if len(apart) in widths else _joined(cells))
    return rows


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


def columns_apart(text: str) -> tuple[str, ...]:
    """What two blanks or a tab separate."""
    return tuple(re.split(r"\s{2,}|\t", text.strip()))


def _joined(words: tuple[str, ...]) -> tuple[str, ...]:
    """`old IP` and `node name` as one title."""
    joined: list[str] = []
    for word in words:
        if joined and is_suffix(word):
            joined[-1] += f" {word}"
        else:
            joined.append(word)
    return tuple(joined)


def _without_comment(text: str) -> str:
    """A member's line up to its comment; in a line of titles, # can be one."""
    before = text.partition(" #")[0]
    return before if addresses(before) else text


def words_of(text: str) -> list[str]:
    """Return the words of a line, whatever separates them."""
    return [cell for word in WORD_IN_LINE.findall(text) if (cell := cleaned(word).strip("()"))]


def _trimmed(cells: tuple[str, ...]) -> tuple[str, ...]:
    """Cells of `| a | b |` without the empty ones outside."""
    first = 1 if cells and not cells[0] else 0
    return cells[first : len(cells) - 1 if cells and not cells[-1] else len(cells)]
