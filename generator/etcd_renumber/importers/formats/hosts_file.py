"""Reads /etc/hosts. Entries such as localhost are skipped."""

from __future__ import annotations

from ipaddress import ip_address

from etcd_renumber.importers.results import Line, Row, TableBuilder
from etcd_renumber.importers.tables.cells import is_address, is_name
from etcd_renumber.model.addresses import Address

STANDARD_NAMES = ("localhost", "broadcasthost", "ip6-")


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines, and return true, if all are entries of /etc/hosts and cannot be another kind of table."""
    entries = [(line, words) for line in lines if (words := line.text.partition("#")[0].split())]
    if not entries or not all(_is_entry(words) for _, words in entries):
        return False
    if not any(_is_standard_entry(words) for _, words in entries) and not all(
        _are_one_host(words[1:]) for _, words in entries
    ):
        return False
    ignored_aliases: list[str] = []
    for line, (text, name, *aliases) in entries:
        if _is_standard_entry([text, name]):
            builder.skip(line)
        elif not is_name(name):
            builder.refuse(
                f"{name} is not a valid member name",
                line.number,
                "remove the line if this host is not a member",
                code="invalid-name",
            )
        else:
            builder.add_row(line.number, Row(name, _parse_address(text), None))
            ignored_aliases += aliases
    if builder.rows:
        builder.note(
            "the input was read as /etc/hosts, and all hosts were included. Remove hosts that are not etcd "
            "members from mapping.yaml"
        )
    if ignored_aliases:
        summary = f"the first name in each line was used, and these aliases were ignored: {', '.join(ignored_aliases)}"
        builder.note(f"{summary}. Each name must match the value of `etcd --name`")
    return True


def _is_entry(words: list[str]) -> bool:
    """Return whether a line has one address, followed only by names."""
    return len(words) > 1 and is_address(words[0]) and "/" not in words[0] and not any(map(is_address, words[1:]))


def _is_standard_entry(words: list[str]) -> bool:
    """Return whether this is an entry that every host has, such as loopback, 127.0.1.1 or a multicast name."""
    address = _parse_address(words[0])
    is_special = address.is_loopback or address.is_multicast or address.is_link_local or address.is_unspecified
    return is_special or words[1].startswith(STANDARD_NAMES)


def _are_one_host(names: list[str]) -> bool:
    """Return whether these are short and long forms of one name, as in `cp1 cp1.example.com`."""
    return len({name.partition(".")[0].casefold() for name in names}) == 1


def _parse_address(text: str) -> Address:
    try:
        return ip_address(text.strip("[]").partition("%")[0])
    except ValueError:
        # An address with a port is not valid in /etc/hosts. This value makes the caller skip the line.
        return ip_address("0.0.0.0")
