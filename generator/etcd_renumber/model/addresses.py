"""Finds and replaces IP addresses in any text and any notation, and leaves all other bytes unchanged."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from ipaddress import IPv4Address, IPv6Address, ip_address
from urllib.parse import urlsplit

Address = IPv4Address | IPv6Address

# An address must not be part of a longer number, name, version or hex string.
# A hyphen is part of a host name (`node-192.0.2.1`), except between two addresses (`192.0.2.1-192.0.2.9`).
# A prefix length may follow: `192.0.2.1/24` is that host's address. Brackets are not part of the match.
IPV4_PATTERN = r"\d{1,3}(?:\.\d{1,3}){3}"
LEFT_BOUNDARY = r"(?<![\w.%])(?<![A-Za-z_]-)"
RIGHT_BOUNDARY = r"(?![\w%]|\.\w|-(?!\d+\.|[0-9A-Fa-f]*:))"
IPV4 = re.compile(rf"(?=\d){LEFT_BOUNDARY}{IPV4_PATTERN}{RIGHT_BOUNDARY}", re.ASCII)
IPV6 = re.compile(
    rf"{LEFT_BOUNDARY}(?<!:)(?:[0-9A-Fa-f]{{0,4}}:){{2,}}(?:{IPV4_PATTERN}|[0-9A-Fa-f]{{0,4}}){RIGHT_BOUNDARY}(?!:)",
    re.ASCII,
)
# Every address contains one of these fragments. They begin with a fixed character, so a search is ten times as fast.
IPV4_FRAGMENT = re.compile(r"\.[0-9]+\.[0-9]+\.[0-9]")
IPV6_FRAGMENT = re.compile(r":(?::|(?:[0-9A-Fa-f]+:){5})")
# Matches the first half of 192.0.2.1-192.0.2.9, at the end of the text.
RANGE_START = re.compile(rf"{IPV4_PATTERN}-\Z")


def renumber(text: str, moves: Mapping[Address, Address]) -> str:
    """Return the text with each address that is a key of `moves` replaced. No address is replaced twice.

    IPv6 is found in any notation and written compressed (RFC 5952).
    An IPv4-mapped address moves with its IPv4 address.
    """
    parts = []
    position = 0
    for start, end, address in _find_addresses(text):
        if address in moves:
            mapped = "::ffff:" if address.version == 4 and ":" in text[start:end] else ""
            parts += [text[position:start], mapped, str(moves[address])]
            position = end
    return "".join([*parts, text[position:]])


def addresses_in(text: str) -> list[tuple[Address, int]]:
    """Return each address with its line number, counted from 1. An IPv4-mapped address is returned as IPv4."""
    addresses = []
    line = 1
    position = 0
    for start, _, address in _find_addresses(text):
        line += text.count("\n", position, start)
        position = start
        addresses.append((address, line))
    return addresses


@lru_cache(maxsize=2048)
def may_contain_address(text: str) -> bool:
    """Return False if a quick check shows that the text contains no address."""
    return bool(IPV4_FRAGMENT.search(text) or IPV6_FRAGMENT.search(text))


@lru_cache(maxsize=256)
def _find_addresses(text: str) -> list[tuple[int, int, Address]]:
    """Return the start, the end and the value of each address.

    Text that only looks like IPv6 may end in an IPv4 address, as `cafe:beef:192.0.2.1` does.
    """
    spans: list[tuple[int, int, Address]] = []
    for match in IPV6.finditer(text) if IPV6_FRAGMENT.search(text) else ():
        # A final single colon belongs to YAML, as in `2001:db8::1: value`.
        token = match[0][:-1] if re.search(r"[^:]:\Z", match[0]) else match[0]
        address = _parse_address(token)
        if isinstance(address, IPv6Address):
            spans.append((match.start(), match.start() + len(token), address.ipv4_mapped or address))
    ipv6_spans = [(start, end) for start, end, _ in spans]
    for match in IPV4.finditer(text):
        start, end = match.span()
        in_name = text[start - 1 : start] == "-" and not RANGE_START.search(text, max(0, start - 16), start)
        address = _parse_address(match[0])
        if address and not in_name and not any(low <= start < high for low, high in ipv6_spans):
            spans.append((start, end, address))
    return sorted(spans, key=lambda span: span[0])


@lru_cache(maxsize=256)
def _parse_address(token: str) -> Address | None:
    try:
        return ip_address(token)
    except ValueError:
        return None


@dataclass(frozen=True)
class Url:
    """A URL in one of etcd's flags. A part that cannot be read is empty. `host` has no brackets."""

    scheme: str
    host: str
    port: int | None

    @property
    def address(self) -> Address | None:
        """The IP address of the host, or None if the host is a name or empty."""
        return _parse_address(self.host)


@lru_cache(maxsize=256)
def url_of(text: str) -> Url:
    """Parse a URL. If the text is not a URL, all parts are empty."""
    try:
        split = urlsplit(text.strip())
        return Url(split.scheme, split.hostname or "", split.port)
    except ValueError:
        return Url("", "", None)


def is_loopback(host: str) -> bool:
    """Return whether this is a loopback address or `localhost`, the only name on which etcd can listen."""
    address = _parse_address(host)
    return host == "localhost" or (address is not None and address.is_loopback)


def https_url_of(address: Address, port: int) -> str:
    """Return the https URL of an address as etcd writes it, with brackets around IPv6."""
    return f"https://[{address}]:{port}" if address.version == 6 else f"https://{address}:{port}"


def ssh_targets(configured: Sequence[str], old: str, new: str, old_stays: bool = False) -> list[str]:
    """Return the ssh targets of a host, in the order in which to try them.

    A target such as `admin@OLD` stops working during the change, so `admin@NEW` is added to it.
    """
    needs_new_target = not configured or (
        not old_stays and all(target.rpartition("@")[2] == old for target in configured)
    )
    targets = configured or [old]
    return list(dict.fromkeys([*targets, *(target.removesuffix(old) + new for target in targets if needs_new_target)]))
