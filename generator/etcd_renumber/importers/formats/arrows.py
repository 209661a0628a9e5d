"""Reads lines with arrows: `cp1: OLD -> NEW`, `cp1: NEW <- OLD`, and the summary that `init` prints."""

from __future__ import annotations

import re

from etcd_renumber.importers.results import Line, Role, Row, TableBuilder
from etcd_renumber.importers.tables.cells import (
    EMPTY,
    LEFT_ARROW,
    NUMBER,
    RIGHT_ARROW,
    TWO_WAY_ARROW,
    addresses_of,
    is_address,
    is_name,
    strip_label_colon,
)
from etcd_renumber.importers.tables.roles import assign_roles_by_name
from etcd_renumber.importers.tables.titles import is_address_title
from etcd_renumber.importers.tables.typos import is_damaged, is_spreadsheet_number

# The lines that `init` prints around the hosts.
INIT_OUTPUT = re.compile(
    r"\s*(line \d+ skipped|note):|mkdir -p |scp |understood, from |next[,:] |then: |\S+/mapping\.yaml: "
)
UNKNOWN = "unknown: write it into mapping.yaml"
# The headings that `init` prints between the hosts.
HEADINGS: dict[Role, str] = {"worker": "workers found in the input:", "vip": "API address found in the input:"}
ROLE_BELOW = {heading: role for role, heading in HEADINGS.items()}


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines, and return true, if one has an arrow and an address. Every host then needs an arrow."""
    arrow_lines = {line.number for line in lines if _is_host_line(line.text)}
    if not arrow_lines:
        return False
    role: Role = "member"
    for line in lines:
        if line.text.strip() in ROLE_BELOW:
            role = ROLE_BELOW[line.text.strip()]
            builder.has_roles = True
        elif line.number in arrow_lines:
            _read_host(line, builder, role)
        elif not addresses_of(line.text) or INIT_OUTPUT.match(line.text):
            builder.skip(line)
        else:
            fact = f"this line has addresses but no arrow, unlike the other lines: {line.text.strip()[:100]}"
            builder.refuse(fact, line.number, "write NAME OLD -> NEW, or remove the line", code="arrow-missing")
    assign_roles_by_name(builder)
    return True


def _is_host_line(text: str) -> bool:
    return _has_arrow(text) and not INIT_OUTPUT.match(text) and bool(addresses_of(text))


def _has_arrow(text: str) -> bool:
    return bool(RIGHT_ARROW.search(text) or LEFT_ARROW.search(text) or TWO_WAY_ARROW.search(text))


def _read_host(line: Line, builder: TableBuilder, role: Role) -> None:
    excerpt = line.text.strip()[:100]
    whole = strip_label_colon(line.text.replace(UNKNOWN, "unknown")).strip()
    points_left = bool(LEFT_ARROW.search(whole))
    if TWO_WAY_ARROW.search(whole) or (points_left and RIGHT_ARROW.search(whole)):
        builder.refuse(
            f"the arrows in this line point in both directions: {excerpt}",
            line.number,
            "write NAME OLD -> NEW",
            code="arrow-both-ways",
        )
        return
    *before, after = (LEFT_ARROW if points_left else RIGHT_ARROW).split(whole)
    left = _words(" ".join(before))
    right = _words(after)
    words = [word for word in left + right if not EMPTY.fullmatch(word.casefold())]
    damaged = [word for word in re.split(r"[,;|\s]+", " ".join([*before, after])) if is_damaged(word)]
    damaged += [word for word in right if is_spreadsheet_number(word)]
    names = list(dict.fromkeys(word for word in words if is_name(word) and not is_address(word)))
    names = [name for name in names if not is_address_title(name) and not (NUMBER.fullmatch(name) and name == words[0])]
    old_words, new_words = (right, left) if points_left else (left, right)
    olds = [address for word in old_words for address in addresses_of(word)]
    news = [address for word in new_words for address in addresses_of(word)]
    hint = "write NAME OLD -> NEW"
    if damaged:
        builder.refuse(f"{damaged[0]} is not an IP address: {excerpt}", line.number, hint, code="address-not-ip")
    elif not names:
        builder.refuse(f"this line has no member name: {excerpt}", line.number, hint, code="table-name-missing")
    elif len(names) > 1:
        fact = f"the member name could be {' or '.join(names)}: {excerpt}"
        builder.refuse(fact, line.number, hint, code="table-name-ambiguous")
    elif len(olds) != 1 or len(news) > 1:
        fact = (
            f"expected one old and one new address, but found {len(olds)} at the start of the arrow and {len(news)} "
            "at its tip"
        )
        builder.refuse(f"{fact}: {excerpt}", line.number, hint, code="arrow-address-count")
    else:
        builder.add_row(line.number, Row(names[0], olds[0], news[0] if news else None), role)


def _words(text: str) -> list[str]:
    return [word.rstrip(":") for word in re.split(r"[,;|\s\"'`()]+", text) if word.rstrip(":")]
