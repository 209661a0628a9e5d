"""The lines of host.txt: one fact per line, with tabs between the fields. The first field is the kind."""

from __future__ import annotations

import re
from collections import defaultdict
from datetime import datetime, timezone
from functools import lru_cache
from ipaddress import ip_address

from etcd_renumber.model.addresses import Address


class FactLines:
    """The lines of one host.txt, by kind."""

    def __init__(self, text: str) -> None:
        self._by_kind: defaultdict[str, list[list[str]]] = defaultdict(list)
        for line in text.splitlines():
            kind, *fields = line.split("\t")
            if fields:
                self._by_kind[kind].append(fields)

    def rows(self, kind: str, width: int) -> list[list[str]]:
        """Return the first `width` fields of each line of this kind. Shorter lines are skipped."""
        return [fields[:width] for fields in self._by_kind.get(kind, ()) if len(fields) >= width]

    def grouped(self, kind: str, width: int) -> defaultdict[str, list[list[str]]]:
        """Return these rows by their first field."""
        groups = defaultdict(list)
        for row in self.rows(kind, width):
            groups[row[0]].append(row)
        return groups

    def all_fields(self, kind: str) -> list[list[str]]:
        """Return every field of each line of this kind."""
        return self._by_kind.get(kind, [])

    def values(self, kind: str) -> tuple[str, ...]:
        """Return the first field of each line of this kind."""
        return tuple(fields[0] for fields in self._by_kind.get(kind, ()))

    def value(self, kind: str) -> str:
        """Return the first field of the last line of this kind, or an empty string."""
        return self._by_kind[kind][-1][0] if kind in self._by_kind else ""

    def pairs(self, kind: str) -> tuple[tuple[str, str], ...]:
        """Return the first two fields of each line of this kind."""
        return tuple((first, second) for first, second in self.rows(kind, 2))


@lru_cache(maxsize=16384)
def address_or_none(text: str) -> Address | None:
    """Parse an address and ignore any prefix length. Return None if the text is not an address."""
    try:
        return None if "%" in text else ip_address(text.partition("/")[0])
    except ValueError:
        return None


@lru_cache(maxsize=64)
def time_or_none(text: str) -> datetime | None:
    """Parse a time such as 2030-01-02T03:04:05Z. Return None if the text has another form."""
    try:
        return datetime.strptime(text, "%Y-%m-%dT%H:%M:%SZ").replace(tzinfo=timezone.utc)
    except ValueError:
        return None


def addresses_of(text: str) -> tuple[Address, ...]:
    """Return the addresses in a list that is separated by spaces or commas. Other words are skipped."""
    return tuple(address for word in text.replace(",", " ").split() if (address := address_or_none(word)))


def printable(text: str) -> str:
    """Return the first 300 characters of a host's text, with "?" for each one that is not printable ASCII."""
    return re.sub(r"[^ -~]", "?", text[:300])
