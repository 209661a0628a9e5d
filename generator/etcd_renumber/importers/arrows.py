"""`cp1: OLD -> NEW`, which people write, or `cp1: NEW <- OLD`, and `cp1  OLD -> NEW`, which `init` itself prints."""

from __future__ import annotations

import re

from etcd_renumber.importers.cells import (
    ARROWS,
    BACK,
    BOTH_WAYS,
    EMPTY,
    NUMBER,
    addresses,
    is_address,
    is_name,
    labelled,
)
from etcd_renumber.importers.reading import Line, Reading, Role, Row
from etcd_renumber.importers.roles import by_name
from etcd_renumber.importers.slips import is_damaged, is_spreadsheet_number
from etcd_renumber.importers.titles import is_title

OURS = re.compile(r"\s*(line \d+ skipped|note):|mkdir -p |scp |understood, from |next[,:] |then: |\S+/mapping\.yaml: ")
UNKNOWN = "unknown: write it into mapping.yaml"
# The headings that `init` prints between the hosts.
HEADINGS: dict[Role, str] = {"worker": "workers found in the input:", "vip": "API address found in the input:"}
ROLE_BELOW = {heading: role for role, heading in HEADINGS.items()}


def read(lines: list[Line], reading: Reading) -> bool:
    """Whether a line has an arrow and an address; all members must have one then."""
    pointed = {line.number for line in lines if _is_pointed(line.text)}
    if not pointed:
        return False
    role: Role = "member"
    for line in lines:
        if line.text.strip() in ROLE_BELOW:
            role, reading.has_roles = ROLE_BELOW[line.text.strip()], True
        elif line.number in pointed:
            _take(line, reading, role)
        elif not addresses(line.text) or OURS.match(line.text):
            reading.skip(line)
        else:
            fact = f"this line has addresses but no arrow, unlike the other lines: {line.text.strip()[:100]}"
            reading.refuse(fact, line.number, "write NAME OLD -> NEW, or remove the line", code="arrow-missing")
    by_name(reading)
    return True


def _is_pointed(text: str) -> bool:
    return _has_arrow(text) and not OURS.match(text) and bool(addresses(text))


def _has_arrow(text: str) -> bool:
    return bool(ARROWS.search(text) or BACK.search(text) or BOTH_WAYS.search(text))


def _take(line: Line, reading: Reading, role: Role) -> None:
    text, whole = line.text.strip()[:100], labelled(line.text.replace(UNKNOWN, "unknown")).strip()
    is_back = bool(BACK.search(whole))
    if BOTH_WAYS.search(whole) or (is_back and ARROWS.search(whole)):
        reading.refuse(
            f"the arrows in this line point in both directions: {text}",
            line.number,
            "write NAME OLD -> NEW",
            code="arrow-both-ways",
        )
        return
    *before, after = (BACK if is_back else ARROWS).split(whole)
    left, right = (_words(part) for part in (" ".join(before), after))
    words = [word for word in left + right if not EMPTY.fullmatch(word.casefold())]
    broken = [word for word in re.split(r"[,;|\s]+", " ".join([*before, after])) if is_damaged(word)]
    broken += [word for word in right if is_spreadsheet_number(word)]
    names = list(dict.fromkeys(word for word in words if is_name(word) and not is_address(word)))
    names = [name for name in names if not is_title(name) and not (NUMBER.fullmatch(name) and name == words[0])]
    begin, end = (right, left) if is_back else (left, right)
    olds, news = ([a for word in part for a in addresses(word)] for part in (begin, end))
    hint = "write NAME OLD -> NEW"
    if broken:
        reading.refuse(f"{broken[0]} is not an IP address: {text}", line.number, hint, code="address-not-ip")
    elif not names:
        reading.refuse(f"this line has no member name: {text}", line.number, hint, code="table-name-missing")
    elif len(names) > 1:
        fact = f"the member name could be {' or '.join(names)}: {text}"
        reading.refuse(fact, line.number, hint, code="table-name-ambiguous")
    elif len(olds) != 1 or len(news) > 1:
        fact = (
            f"expected one old and one new address, but found {len(olds)} at the start of the arrow and {len(news)} "
            "at its tip"
        )
        reading.refuse(f"{fact}: {text}", line.number, hint, code="arrow-address-count")
    else:
        reading.take(line.number, Row(names[0], olds[0], news[0] if news else None), role)


def _words(text: str) -> list[str]:
    return [word.rstrip(":") for word in re.split(r"[,;|\s\"'`()]+", text) if word.rstrip(":")]
