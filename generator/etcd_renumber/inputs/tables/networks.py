"""The subnets in which the addresses of a table lie, for the mapping's `networks`."""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from ipaddress import IPv4Network, IPv6Network, ip_interface, ip_network

from etcd_renumber.inputs.tables.reading import Row
from etcd_renumber.model.change import Address, Network

Subnet = IPv4Network | IPv6Network
# 192.168.110.10/24
WITH_PREFIX = re.compile(r"(?<![\w.:])[0-9A-Fa-f:.]{2,45}/[0-9]{1,3}\b")
USUAL_PREFIX = {4: 24, 6: 64}


def networks_of(rows: Iterable[Row], text: str, gateways: set[Address]) -> tuple[tuple[Network, ...], bool]:
    """Return the pairs of an old and a new subnet, and whether `text` gives all their prefix lengths.

    There are none unless each old subnet has exactly one new one.
    """
    moves = [(row.old, row.new) for row in rows if row.new and row.new != row.old]
    stated = _stated_subnets(text, {address for move in moves for address in move})

    def subnet(address: Address) -> Subnet:
        usual = ip_network((address.packed, USUAL_PREFIX[address.version]), strict=False)
        return next((known for known in stated if address in known), usual)

    pairs = list(dict.fromkeys((subnet(old), subnet(new)) for old, new in moves))
    if len({old for old, _ in pairs}) < len(pairs):
        return (), False
    networks = tuple(Network(old, new, _gateway(new, gateways)) for old, new in pairs if old != new)
    return networks, all(network.old in stated and network.new in stated for network in networks)


def _stated_subnets(text: str, hosts: set[Address]) -> list[Subnet]:
    """Return the subnets of the hosts that are written with a prefix length, the smallest first."""
    found: set[Subnet] = set()
    for word in WITH_PREFIX.findall(text):
        with suppress(ValueError):
            given = ip_interface(word)
            if given.ip in hosts and given.network.num_addresses > 1:
                found.add(given.network)
    return sorted(found, key=lambda network: network.num_addresses)


def _gateway(subnet: Subnet, gateways: set[Address]) -> Address | None:
    inside = [gateway for gateway in gateways if gateway in subnet]
    return inside[0] if len(inside) == 1 else None
