"""Warns about a new address that looks mistyped, because it differs from those of the host's neighbors."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from ipaddress import IPv4Network, IPv6Network, ip_network

from etcd_renumber.model.change import Address, Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import Entry, entries_of, location

# Addresses with this many equal bits count as neighbors.
NEIGHBOR_PREFIX = {4: 24, 6: 64}


def typo_rules(mapping: Mapping) -> Iterator[Problem]:
    """Yield a warning for each host that moves to a subnet alone, while most of its neighbors move together.

    The rules for `networks` check the addresses in those subnets exactly.
    """
    neighbors: dict[IPv4Network | IPv6Network, list[Entry]] = {}
    for entry in entries_of(mapping):
        if not entry.stays and not any(entry.old in network.old for network in mapping.networks):
            neighbors.setdefault(_subnet(entry.old), []).append(entry)
    for entries in neighbors.values():
        counts = Counter(_subnet(entry.new) for entry in entries)
        ((usual, count),) = counts.most_common(1)
        if count < 2 or count * 2 <= len(entries):
            continue
        for entry in entries:
            if counts[_subnet(entry.new)] == 1:
                yield Problem(
                    f"the new address {entry.new} of {entry.name} is not in {usual}, to which its neighbors move",
                    *location(mapping, f"{entry.key}.new"),
                    "check the address for a typing error. If it is right, make sure that the subnets reach each other",
                    "warning",
                    code="address-far-from-others",
                )


def _subnet(address: Address) -> IPv4Network | IPv6Network:
    return ip_network((address.packed, NEIGHBOR_PREFIX[address.version]), strict=False)
