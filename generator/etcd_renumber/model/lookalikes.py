"""Finds characters that look like YAML's spaces and punctuation, but are not. Editors and web pages insert them."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator

from etcd_renumber.model.addresses import IPV4_PATTERN
from etcd_renumber.model.problem import Problem

# A character that is neither a letter, a digit nor printable ASCII.
CANDIDATE = r"([^\w\x20-\x7e])"
# A candidate in a place where YAML has a space or punctuation: at the start of a line, after other punctuation, before
# the next key, or after a key.
IN_SYNTAX = re.compile(
    rf"^ *(?:- *)?{CANDIDATE}|[:,{{\[-] *{CANDIDATE}"
    r"|(，) *[A-Za-z_]+ *[:：]|(?:^|[{,-]) *[A-Za-z_]+ *(：)"  # noqa: RUF001
)
ADDRESS = rf"(?:{IPV4_PATTERN}|[0-9A-Fa-f:]*::[0-9A-Fa-f:]*)"
# A candidate directly before or after an address, in a value that contains nothing else.
NEXT_TO_ADDRESS = re.compile(rf"(?:^|[:,{{\[-]) *(?:{CANDIDATE}{ADDRESS}|{ADDRESS}{CANDIDATE})[^\w,}}\]]*(?:[,}}\]]|$)")
KIND_BY_CATEGORY = {"Pd": "hyphen", "Ps": "quote", "Pi": "quote", "Pf": "quote", "Po": "punctuation mark"}


def find_lookalikes(text: str, place: str, pattern: re.Pattern[str] = IN_SYNTAX) -> Iterator[Problem]:
    """Yield a problem for each lookalike in a YAML text, outside comments. `pattern` selects the places to check."""
    for number, line in enumerate(text.splitlines(), start=1):
        for match in pattern.finditer(re.sub(r"(^|\s)#.*", "", line)):
            group = match.lastindex or 0
            if is_lookalike(match[group]):
                yield lookalike_problem(match[group], f"{place}:{number}:{match.start(group) + 1}")


def is_lookalike(character: str) -> bool:
    """Return whether this is a tab, or only looks like an ASCII space, quote, hyphen, colon or comma."""
    has_category = unicodedata.category(character) in ("Zs", "Cf", "Pi", "Pf", "Ps", "Pd")
    looks_similar = has_category or unicodedata.normalize("NFKC", character) in ":,"
    return character == "\t" or (looks_similar and not character.isascii())


def lookalike_problem(character: str, place: str) -> Problem:
    """Return the problem for a lookalike, with its Unicode name."""
    kind = KIND_BY_CATEGORY.get(unicodedata.category(character), "space")
    name = unicodedata.name(character, "TAB")
    fact = f"this {kind} is the character {name} (U+{ord(character):04X}), which YAML does not accept as a {kind}"
    if character == "\t":
        hint = "replace the tab with spaces"
    else:
        hint = (
            "delete the character and type it again. An editor or a web page has probably replaced it with one that "
            "looks the same"
        )
    return Problem(fact, place, hint=hint, code="lookalike-character")
