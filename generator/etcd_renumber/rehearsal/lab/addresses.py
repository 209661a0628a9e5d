"""IP addresses as text. As in `ipaddress`, an interface is an address with its prefix length: "192.0.2.1/24"."""

from __future__ import annotations

from collections.abc import Collection
from ipaddress import IPv4Address, IPv6Address, ip_interface, ip_network


def strip_prefix(interface: str) -> str:
    """Return the address of an interface: "192.0.2.1" for "192.0.2.1/24"."""
    return str(ip_interface(interface).ip)


def url_host(address: str) -> str:
    """Return the address as it appears in a URL."""
    return f"[{address}]" if ":" in address else address


def first_free(subnet: str, taken: Collection[IPv4Address | IPv6Address], start: int = 1) -> str:
    """Return the lowest interface in the subnet, from host number `start` on, whose address is not taken."""
    network = ip_network(subnet)
    address = network.network_address + start
    while address in taken:
        address += 1
    return f"{address}/{network.prefixlen}"


def last_free(subnet: str, taken: Collection[IPv4Address | IPv6Address]) -> str:
    """Return the highest interface among the subnet's first 65,536 whose address is not taken."""
    network = ip_network(subnet)
    address = network.network_address + (min(network.num_addresses, 1 << 16) - 2)
    while address in taken:
        address -= 1
    return f"{address}/{network.prefixlen}"
