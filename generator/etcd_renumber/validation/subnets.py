"""Checks the mapping's `networks`: the subnets, their gateways, and the addresses in them."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations, permutations

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import Mapping, Network
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning import ranges
from etcd_renumber.validation.addresses import cluster_ranges
from etcd_renumber.validation.entries import AddressEntry, entries_of, format_list, location_of


def check_subnets(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems of each entry of `networks`. Only the ranges of pods and Services come from the facts."""
    mapping = cluster.mapping
    if not mapping.networks:
        return
    entries = entries_of(mapping)
    for number, network in enumerate(mapping.networks):
        key = f"networks.{number}"
        yield from _check_gateway(mapping, network, f"{key}.gateway", entries)
        yield from _check_reserved_addresses(mapping, network, entries)
        yield from _check_cluster_ranges(cluster, network, f"{key}.new")
        if not any(entry.old in network.old and not entry.stays for entry in entries):
            fact = f"no address that moves is in the old subnet {network.old}"
            hint = "correct the subnet, or remove this entry"
            yield Problem(fact, *location_of(mapping, f"{key}.old"), hint, "warning", code="network-unused")
    yield from _check_overlaps(mapping)
    yield from _check_addresses_in_subnets(mapping, entries)


def _is_reserved(address: Address, subnet: ranges.Network) -> bool:
    """Return whether this is the subnet's network or broadcast address. A /31 has neither."""
    has_both = subnet.version == 4 and subnet.prefixlen < 31
    return has_both and address in (subnet.network_address, subnet.broadcast_address)


def _check_gateway(mapping: Mapping, network: Network, key: str, entries: list[AddressEntry]) -> Iterator[Problem]:
    gateway = network.gateway
    if gateway is None or gateway.version != network.new.version:
        return
    if gateway not in network.new or _is_reserved(gateway, network.new):
        hint = "write the router's address in the new subnet"
        if gateway.is_link_local:
            hint = "remove `gateway`: a default route through a link-local address does not depend on the old address"
        fact = f"the gateway {gateway} is not a host address in the new subnet {network.new}"
        yield Problem(fact, *location_of(mapping, key), hint, code="gateway-outside-subnet")
    for entry in entries:
        if gateway in (entry.old, entry.new):
            fact = f"the gateway {gateway} is also an address of {entry.name}"
            hint = f"correct the gateway, or choose another address for {entry.name}"
            yield Problem(fact, *location_of(mapping, key), hint, code="gateway-address-in-use")


def _check_reserved_addresses(mapping: Mapping, network: Network, entries: list[AddressEntry]) -> Iterator[Problem]:
    for entry in entries:
        if not entry.stays and _is_reserved(entry.new, network.new):
            fact = f"the new address {entry.new} of {entry.name} is the network or broadcast address of {network.new}"
            where = location_of(mapping, f"{entry.key}.new")
            yield Problem(fact, *where, "choose another address", code="address-reserved")


def _check_cluster_ranges(cluster: Cluster, network: Network, key: str) -> Iterator[Problem]:
    """Report a new subnet that overlaps the range of pods or Services.

    Even if no node's address is in the range, the route to the new subnet would hide a part of it.
    """
    for taken, source in cluster_ranges(cluster).items():
        if network.new.overlaps(taken) and not network.old.overlaps(taken):
            fact = f"the new subnet {network.new} overlaps the range {taken} of {source}"
            hint = "choose another subnet: the ranges of pods and Services cannot change"
            yield Problem(fact, *location_of(cluster.mapping, key), hint, code="network-in-cluster-range")


def _check_overlaps(mapping: Mapping) -> Iterator[Problem]:
    numbered = list(enumerate(mapping.networks))
    for (_, first), (number, second) in combinations(numbered, 2):
        if first.new.overlaps(second.new) and (first.new, first.gateway) != (second.new, second.gateway):
            fact = f"the new subnets {first.new} and {second.new} overlap, but their prefixes or gateways differ"
            hint = "if several old subnets become one, write the same `new` and `gateway` in each entry"
            yield Problem(fact, *location_of(mapping, f"networks.{number}.new"), hint, code="networks-overlap")
    for (number, network), (_, other) in permutations(numbered, 2):
        is_replaced = not other.old.overlaps(other.new)
        if is_replaced and network.new.overlaps(other.old) and not network.new.overlaps(network.old):
            fact = f"the new subnet {network.new} overlaps the old subnet {other.old}, which other hosts are leaving"
            hint = f"make two changes, and move the hosts out of {other.old} first"
            yield Problem(fact, *location_of(mapping, f"networks.{number}.new"), hint, code="network-chain")


def _check_addresses_in_subnets(mapping: Mapping, entries: list[AddressEntry]) -> Iterator[Problem]:
    """Report addresses that leave an old subnet for none of the subnets that replace it."""
    outside: dict[tuple[Network, bool], list[AddressEntry]] = {}
    for entry in entries:
        networks = [network for network in mapping.networks if entry.old in network.old]
        if networks and not entry.stays and not any(entry.new in network.new for network in networks):
            outside.setdefault((networks[0], entry.is_api), []).append(entry)
    for (network, is_api), group in outside.items():
        addresses = format_list(f"{entry.new} of {entry.name}" for entry in group)
        hint = "correct the address, or add an entry to `networks` for its subnet"
        if is_api:
            hint = "correct the address, unless it belongs to a load balancer in another network"
        yield Problem(
            f"{network.old} becomes {network.new}, which does not contain the new address {addresses}",
            *location_of(mapping, f"{group[0].key}.new"),
            hint,
            "warning" if is_api else "error",
            code="address-outside-network",
        )
