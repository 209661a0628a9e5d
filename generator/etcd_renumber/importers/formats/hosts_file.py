"""Reads /etc/hosts. Entries such as localhost are skipped."""

from __future__ import annotations

from ipaddress import ip_address

from etcd_renumber.importers.results import Line, Row, TableBuilder
from etcd_renumber.importers.tables.cells import addresses_of, is_address, is_name
from etcd_renumber.model.addresses import Address

STANDARD_NAMES = ("localhost", "broadcasthost", "ip6-")


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines, and return true, if all are entries of /etc/hosts and cannot be another kind of table."""
    entries = [(line, words) for line in lines if (words := line.text.partition("#")[0].split())]
    if not entries or not all(_is_entry(words) for _, words in entries):
        return False
    # Without an entry such as localhost, lines with ports or with unrelated names are an ordinary table.
    if not any(_is_standard_entry(words) for _, words in entries) and not all(
        _is_bare_address(words[0]) and _are_one_host(words[1:]) for _, words in entries
    ):
        return False
    ignored_aliases: list[str] = []
    for line, (text, name, *aliases) in entries:
        if _is_standard_entry([text, name]):
            builder.skip(line)
        elif not _is_bare_address(text):
            builder.refuse(
                f"{text} is not a valid address in /etc/hosts",
                line.number,
                f"write only {_parse_address(text)}, without a port, or remove the line if {name} is not a member",
                code="address-not-ip",
            )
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


def _is_bare_address(word: str) -> bool:
    """Return whether a word is an address without a port. It may be in brackets."""
    try:
        ip_address(word.strip("[]"))
    except ValueError:
        return False
    return True


def _parse_address(word: str) -> Address:
    """Return the address in the first word of an entry, without its port."""
    if _is_bare_address(word):
        return ip_address(word.strip("[]"))
    # addresses_of leaves out 255.255.255.255, which looks like a netmask.
    return next(iter(addresses_of(word)), None) or ip_address(word.rpartition(":")[0].strip("[]"))
