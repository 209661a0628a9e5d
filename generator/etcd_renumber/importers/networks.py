"""Derives the mapping's `networks` from the addresses in a table."""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from ipaddress import IPv4Network, IPv6Network, ip_interface, ip_network

from etcd_renumber.importers.results import Row
from etcd_renumber.inputs import limits
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import Network

Subnet = IPv4Network | IPv6Network
# 192.168.110.10/24
WITH_PREFIX = re.compile(r"(?<![\w.:])[0-9A-Fa-f:.]{2,45}/[0-9]{1,3}\b")
USUAL_PREFIX = {4: 24, 6: 64}


def networks_of(rows: Iterable[Row], text: str, gateways: set[Address]) -> tuple[tuple[Network, ...], bool]:
    """Return the pairs of an old and a new subnet, and whether `text` gives all their prefix lengths.

    There are none unless each old subnet has exactly one new one.
    """
    moves = [(row.old, row.new) for row in rows if row.new and row.new != row.old]
    if not moves:
        return (), False
    stated = _stated_subnets(text, {address for move in moves for address in move})
    lengths = sorted({network.prefixlen for network in stated}, reverse=True)

    def subnet(address: Address) -> Subnet:
        around = (_subnet_around(address, length) for length in lengths if length <= address.max_prefixlen)
        return next((network for network in around if network in stated), None) or usual_subnet(address)

    pairs = list(dict.fromkeys((subnet(old), subnet(new)) for old, new in moves))
    if len({old for old, _ in pairs}) < len(pairs) or len(pairs) > limits.NETWORKS:
        return (), False
    networks = tuple(Network(old, new, _gateway_in(new, gateways)) for old, new in pairs if old != new)
    return networks, all(network.old in stated and network.new in stated for network in networks)


def usual_subnet(address: Address) -> Subnet:
    """Return the /24 or the /64 that contains this address."""
    return _subnet_around(address, USUAL_PREFIX[address.version])


def _subnet_around(address: Address, length: int) -> Subnet:
    return ip_network((address.packed, length), strict=False)


def _stated_subnets(text: str, hosts: set[Address]) -> set[Subnet]:
    """Return the subnets of the hosts that are written with a prefix length."""
    subnets: set[Subnet] = set()
    for word in WITH_PREFIX.findall(text):
        with suppress(ValueError):
            interface = ip_interface(word)
            if interface.ip in hosts and interface.network.num_addresses > 1:
                subnets.add(interface.network)
    return subnets


def _gateway_in(subnet: Subnet, gateways: set[Address]) -> Address | None:
    inside = [gateway for gateway in gateways if gateway in subnet]
    return inside[0] if len(inside) == 1 else None
