"""The network that a rehearsal assumes. It is the simplest one on which every connection works.

All hosts share one link. Each address is in a subnet of the usual size. Every host has a route to all these subnets,
as if a router joined them. So a host that has moved can be reached by those that have not.
"""

from __future__ import annotations

from ipaddress import IPv4Address, ip_network

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change
from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.lab.network import run_ip

# By IP version.
USUAL_PREFIX_LENGTH = {4: 24, 6: 64}
# The kernel's own routes have priority (metric 0 in IPv4, 256 in IPv6). The added routes are used only by a host that
# has no address in that subnet.
ROUTE_METRIC = "2048"


def prefix_length_of(address: Address) -> int:
    """Return the usual prefix length, or a shorter one if the address would not be a valid host address with it."""
    length = USUAL_PREFIX_LENGTH[address.version]
    while _is_reserved(address, length):
        length -= 1
    return length


def _is_reserved(address: Address, prefix_length: int) -> bool:
    """Return whether the address is the first of its subnet or, in IPv4, the last."""
    subnet = ip_network(f"{address}/{prefix_length}", strict=False)
    is_broadcast = isinstance(address, IPv4Address) and address == subnet.broadcast_address
    return is_broadcast or address == subnet.network_address


def subnet_of(address: Address) -> str:
    """Return the subnet that the rehearsal assumes for an address, for example "192.0.2.0/24"."""
    return str(ip_network(f"{address}/{prefix_length_of(address)}", strict=False))


def subnets_of(change: Change) -> list[str]:
    """Return every subnet of the change once, in the mapping's order, the old ones first."""
    mapping = change.cluster.mapping
    addresses = [member.old for member in mapping.members]
    addresses += [member.new for member in mapping.members]
    addresses += [apiserver.address for apiserver in mapping.apiservers or ()]
    return list(dict.fromkeys(map(subnet_of, addresses)))


def add_routes(host: LabHost, change: Change) -> None:
    """Add a route to every subnet of the change. The kernel removes them together with a device's last address."""
    for subnet in subnets_of(change):
        family = "-6" if ":" in subnet else "-4"
        run_ip(
            host.namespaces,
            family,
            "route",
            "replace",
            subnet,
            "dev",
            "eth0",
            "metric",
            ROUTE_METRIC,
            "proto",
            "static",
        )


def enable_promote_secondaries(host: LabHost) -> None:
    """Keep a new address in the old subnet when the old address is removed. The runbook requires this setting."""
    for device in ("all", "eth0"):
        host.sysctl(f"net.ipv4.conf.{device}.promote_secondaries", "1")


def shorten_arp_timeout(host: LabHost) -> None:
    """Send the three neighbour probes for an unused address 0.05 s apart. The default of 1 s tests nothing more."""
    for cache in ("arp_cache", "ndisc_cache"):
        run_ip(host.namespaces, "ntable", "change", "name", cache, "dev", "eth0", "retrans", "50", missing_ok=True)


def describe_network(change: Change) -> str:
    """Return a description of this network for the report."""
    return (
        f"one link with {', '.join(subnets_of(change))}; every host has a route to each subnet, as if through a "
        "router; no firewall; promote_secondaries on; an unused address is detected after 0.15 s instead of 3 s"
    )
