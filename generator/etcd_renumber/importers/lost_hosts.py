"""Finds hosts that a table lists without a usable address, so that they are not skipped or misread."""

from __future__ import annotations

import re
from dataclasses import dataclass

from etcd_renumber.importers.cells import ARROWS, BACK, NUMBER, addresses, is_name, words_of
from etcd_renumber.importers.networks import usual_subnet
from etcd_renumber.importers.reading import Line, Reading
from etcd_renumber.importers.slips import is_placeholder
from etcd_renumber.importers.titles import is_title, meaning

# The first word of a line above or below a table: `Total,3,3` or `Window: TBD`.
CAPTION = re.compile(
    r"(sub)?totals?|sum|summe|gesamt|summary|count|average|rows?|page|end|notes?|remarks?|comments?|hinweis|source"
    r"|exported|generated|created|printed|updated|approved|approver|author|owner|contact|date|stand|version|status"
    r"|ticket|change|window|gateway|netmask|vlan|dns",
    re.IGNORECASE,
)
HINT = "write the addresses of this host. If it is not a node of this cluster, remove the line or start it with #"


@dataclass(frozen=True)
class _Hosts:
    """What the lines that were read as hosts have in common."""

    names: set[str]
    stems: set[str]  # `master#` for master1
    shapes: set[tuple[int, tuple[int, ...]]]  # the number of words, and the positions of the addresses
    longest: int  # in words
    lines: range


def refuse_lost_hosts(lines: list[Line], reading: Reading) -> None:
    """Record an error for each line that has no address, but looks like the lines of the hosts."""
    hosts = _hosts([line for line in lines if line.number in reading.rows_by_line], reading)
    if hosts is None:
        return
    for line in lines:
        is_read = line.number in reading.rows_by_line or line.number in reading.table_lines
        if not is_read and not addresses(line.text) and (name := _host_name(line, hosts)):
            fact = f"{name} looks like a host, but its line has no IP address: {line.text.strip()[:100]}"
            reading.refuse(fact, line.number, HINT, code="table-address-missing")


def refuse_shifted_addresses(short_lines: list[int], reading: Reading) -> None:
    """Record an error for each of these lines whose only address is in a subnet to which the other hosts move."""
    moves = [row for row in reading.rows_by_line.values() if row.new and row.new != row.old]
    only_new = {usual_subnet(row.new) for row in moves if row.new} - {usual_subnet(row.old) for row in moves}
    for number in short_lines:
        row = reading.rows_by_line.get(number)
        if row and not row.new and usual_subnet(row.old) in only_new:
            reading.refuse(
                f"{row.name} has only one address, {row.old}, which looks like the new addresses of the other hosts",
                number,
                "write both the old and the new address. If the host keeps this address, write it twice",
                code="table-single-address-ambiguous",
            )


def is_host_name(word: str) -> bool:
    """Return whether this word can name a host, and is not a title, a caption or a placeholder."""
    is_other = is_title(word) or meaning(word, False) == "name" or CAPTION.fullmatch(word) or is_placeholder(word)
    return is_name(word) and not is_other


def _hosts(lines: list[Line], reading: Reading) -> _Hosts | None:
    if not lines:
        return None
    names = {row.name for row in reading.rows_by_line.values()}
    shapes = {(len(words), tuple(n for n, word in enumerate(words) if addresses(word))) for words in map(_words, lines)}
    stems = {stem for name in names if (stem := _stem(name))}
    return _Hosts(names, stems, shapes, max(length for length, _ in shapes), range(lines[0].number, lines[-1].number))


def _host_name(line: Line, hosts: _Hosts) -> str:
    """Return the name of the host in this line, or "" if it is another kind of line."""
    words = _words(line)
    if not words or len(words) > hosts.longest or CAPTION.fullmatch(words[0]) or hosts.names & set(words):
        return ""
    names = [word for word in words if is_host_name(word) and not NUMBER.fullmatch(word)]
    placeholders = tuple(n for n, word in enumerate(words) if is_placeholder(word))
    similar = next((name for name in names if _stem(name) in hosts.stems), "")
    if similar and (placeholders or len(names) == 1 or line.number in hosts.lines):
        return similar
    return names[0] if names and (len(words), placeholders) in hosts.shapes else ""


def _words(line: Line) -> list[str]:
    """Return the words of a line in any format, without arrows, bullets and the colon after a name."""
    text = BACK.sub(" ", ARROWS.sub(" ", line.text.lstrip("-* \t"))).replace("=", " ")
    return [word.rstrip(":") or word for word in words_of(text)]


def _stem(name: str) -> str:
    """Return a numbered name with # for each number, or "" if it has none or is only a number."""
    stem = re.sub(r"\d+", "#", name).casefold()
    return stem if "#" in stem and stem != "#" else ""
