"""Finds hosts that a table lists without a usable address, so that they are not skipped or misread."""

from __future__ import annotations

import re
from dataclasses import dataclass

from etcd_renumber.importers.networks import usual_subnet
from etcd_renumber.importers.results import Line, TableBuilder
from etcd_renumber.importers.tables.cells import LEFT_ARROW, NUMBER, RIGHT_ARROW, addresses_of, is_name, words_of
from etcd_renumber.importers.tables.titles import is_address_title, meaning_of
from etcd_renumber.importers.tables.typos import is_placeholder

# The first word of a line above or below a table: `Total,3,3` or `Window: TBD`.
CAPTION = re.compile(
    r"(sub)?totals?|sum|summe|gesamt|summary|count|average|rows?|page|end|notes?|remarks?|comments?|hinweis|source"
    r"|exported|generated|created|printed|updated|approved|approver|author|owner|contact|date|stand|version|status"
    r"|ticket|change|window|gateway|netmask|vlan|dns",
    re.IGNORECASE,
)
HINT = "write the addresses of this host. If it is not a node of this cluster, remove the line or start it with #"


@dataclass(frozen=True)
class _HostPattern:
    """What the lines that were read as hosts have in common."""

    names: set[str]
    # `master#` for master1
    stems: set[str]
    # The number of words in a line, and the positions of its addresses.
    layouts: set[tuple[int, tuple[int, ...]]]
    max_words: int
    lines: range


def refuse_hosts_without_address(lines: list[Line], builder: TableBuilder) -> None:
    """Record an error for each line that has no address, but looks like the lines of the hosts."""
    hosts = _pattern_of([line for line in lines if line.number in builder.rows_by_line], builder)
    if hosts is None:
        return
    for line in lines:
        is_read = line.number in builder.rows_by_line or line.number in builder.table_lines
        if not is_read and not addresses_of(line.text) and (name := _host_name(line, hosts)):
            fact = f"{name} looks like a host, but its line has no IP address: {line.text.strip()[:100]}"
            builder.refuse(fact, line.number, HINT, code="table-address-missing")


def refuse_shifted_addresses(short_lines: list[int], builder: TableBuilder) -> None:
    """Record an error for each of these lines whose only address is in a subnet to which the other hosts move."""
    moves = [row for row in builder.rows_by_line.values() if row.new and row.new != row.old]
    only_new = {usual_subnet(row.new) for row in moves if row.new} - {usual_subnet(row.old) for row in moves}
    for number in short_lines:
        row = builder.rows_by_line.get(number)
        if row and not row.new and usual_subnet(row.old) in only_new:
            builder.refuse(
                f"{row.name} has only one address, {row.old}, which looks like the new addresses of the other hosts",
                number,
                "write both the old and the new address. If the host keeps this address, write it twice",
                code="table-single-address-ambiguous",
            )


def is_host_name(word: str) -> bool:
    """Return whether this word can name a host, and is not a title, a caption or a placeholder."""
    is_other = (
        is_address_title(word) or meaning_of(word, False) == "name" or CAPTION.fullmatch(word) or is_placeholder(word)
    )
    return is_name(word) and not is_other


def _pattern_of(lines: list[Line], builder: TableBuilder) -> _HostPattern | None:
    if not lines:
        return None
    names = {row.name for row in builder.rows_by_line.values()}
    stems = {stem for name in names if (stem := _stem(name))}
    layouts = set()
    for words in map(_words, lines):
        address_positions = tuple(n for n, word in enumerate(words) if addresses_of(word))
        layouts.add((len(words), address_positions))
    max_words = max(length for length, _ in layouts)
    return _HostPattern(names, stems, layouts, max_words, range(lines[0].number, lines[-1].number))


def _host_name(line: Line, hosts: _HostPattern) -> str:
    """Return the name of the host in this line, or "" if it is another kind of line."""
    words = _words(line)
    if not words or len(words) > hosts.max_words or CAPTION.fullmatch(words[0]) or hosts.names & set(words):
        return ""
    names = [word for word in words if is_host_name(word) and not NUMBER.fullmatch(word)]
    placeholders = tuple(n for n, word in enumerate(words) if is_placeholder(word))
    similar = next((name for name in names if _stem(name) in hosts.stems), "")
    if similar and (placeholders or len(names) == 1 or line.number in hosts.lines):
        return similar
    return names[0] if names and (len(words), placeholders) in hosts.layouts else ""


def _words(line: Line) -> list[str]:
    """Return the words of a line in any format, without arrows, bullets and the colon after a name."""
    text = LEFT_ARROW.sub(" ", RIGHT_ARROW.sub(" ", line.text.lstrip("-* \t"))).replace("=", " ")
    return [word.rstrip(":") or word for word in words_of(text)]


def _stem(name: str) -> str:
    """Return a numbered name with # for each number, or "" if it has none or is only a number."""
    stem = re.sub(r"\d+", "#", name).casefold()
    return stem if "#" in stem and stem != "#" else ""
