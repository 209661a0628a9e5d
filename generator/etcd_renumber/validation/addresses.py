"""Checks the mapping's addresses: all different, of one family, not in use, and outside the cluster's ranges."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_network

from etcd_renumber.manifests.kept_values import ADDRESS_LIST, find_kept_values
from etcd_renumber.manifests.pod_schema import pod_manifests_of
from etcd_renumber.manifests.static_pod import PROGRAMS, main_command_of
from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.ranges import Network, pod_ranges_of
from etcd_renumber.validation.entries import AddressEntry, entries_of, format_list, location_of

NETMASKS = ip_network("255.0.0.0/8")
TWO_CHANGES_HINT = "make two changes: first move to addresses that no host uses, then to the final addresses"
# Addresses with this many equal bits count as neighbors.
NEIGHBOR_PREFIX = {4: 24, 6: 64}


def check_addresses(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems of the members', the workers' and the API's addresses."""
    mapping = cluster.mapping
    entries = entries_of(mapping)
    moving = [entry for entry in entries if not entry.stays]
    yield from check_address_basics(mapping)
    yield from _check_new_addresses_are_free(mapping, entries)
    yield from _check_cluster_ranges(cluster, moving)
    yield from _check_use_by_pods(cluster, [entry for entry in moving if not entry.is_api])
    yield from _check_duplicates(mapping, entries)


def check_address_basics(mapping: Mapping) -> Iterator[Problem]:
    """Yield the problems that do not depend on whether old and new addresses are in use at the same time."""
    entries = entries_of(mapping)
    yield from _check_member_names(mapping)
    yield from _check_families(mapping, entries)
    for entry in entries:
        for side in ("old",) if entry.stays else ("old", "new"):
            yield from _check_usable(getattr(entry, side), *location_of(mapping, f"{entry.key}.{side}"))


def cluster_ranges(cluster: Cluster) -> dict[Network, str]:
    """Return the ranges of pods and Services, each with the first flag and file in which it appears."""
    sources: dict[Network, str] = {}
    for name, facts in cluster.facts.items():
        for file, text in pod_manifests_of(facts).items():
            for flag, network in pod_ranges_of(text):
                sources.setdefault(network, f"--{flag} ({name}/{file})")
    return sources


def _check_member_names(mapping: Mapping) -> Iterator[Problem]:
    seen: set[str] = set()
    for number, member in enumerate(mapping.members):
        if member.name.lower() in seen:
            fact = f"the member {member.name} is listed twice"
            hint = "remove one of the entries"
            yield Problem(fact, *location_of(mapping, f"members.{number}.name"), hint, code="member-listed-twice")
        seen.add(member.name.lower())


def _check_families(mapping: Mapping, entries: list[AddressEntry]) -> Iterator[Problem]:
    """Report each key of the mapping that has another IP version than the first member."""
    versions = [(entry.key, {entry.old.version, entry.new.version}) for entry in entries]
    for network in mapping.networks:
        versions.append(("networks", {value.version for value in (network.old, network.new, network.gateway) if value}))
    expected = {mapping.members[0].old.version}
    hint = "use one address family. To move from IPv4 to IPv6, every listener would first need both"
    for key in dict.fromkeys(key.partition(".")[0] for key, own_versions in versions if own_versions != expected):
        fact = "the mapping mixes IPv4 and IPv6 addresses"
        yield Problem(fact, *location_of(mapping, key), hint, code="mixed-address-families")


def _check_usable(address: Address, place: str, key: str) -> Iterator[Problem]:
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        code = "address-ipv4-mapped"
        reason = f"an IPv4-mapped IPv6 form of {address.ipv4_mapped}"
    elif isinstance(address, IPv6Address) and (address.scope_id or address.is_link_local):
        code = "address-link-local"
        reason = "valid on only one network link"
    elif address.is_loopback or address.is_unspecified or address.is_multicast or address.is_link_local:
        code = "address-unreachable"
        reason = "not an address that other hosts can connect to"
    elif address in NETMASKS:
        code = "address-unreachable"
        reason = "a netmask or the broadcast address"
    else:
        return
    hint = "write the plain IP address to which the other hosts connect"
    yield Problem(f"{address} is {reason}", place, key, hint, code=code)


def _check_new_addresses_are_free(mapping: Mapping, entries: list[AddressEntry]) -> Iterator[Problem]:
    """Check that no new address is an old one, because both are in use at the same time."""
    owners = {entry.old: entry for entry in reversed(entries)}
    for entry in entries:
        other = owners.get(entry.new)
        if entry.stays or other is None:
            continue
        fact = f"the new address {entry.new} of {entry.name} is the old address of {other.name}"
        if entry.new == entry.old:
            code = "address-unchanged"
            fact = f"the old and the new address of {entry.name} are both {entry.old}"
            hint = "if the host keeps its address, write `stays: true` instead of `new:`"
            if entry.is_api:
                hint = "if the API keeps its address, remove `api_address`"
        elif other.stays:
            code = "address-kept-by-other-member"
            fact = f"{fact}, which keeps it"
            hint = "choose another address"
        elif other.new == entry.old:
            code = "address-swap"
            fact = f"{fact}: the two swap addresses"
            hint = TWO_CHANGES_HINT
        else:
            code = "address-chain"
            fact = f"{fact}: the addresses form a chain or a cycle"
            hint = TWO_CHANGES_HINT
        yield Problem(fact, *location_of(mapping, f"{entry.key}.new"), hint, code=code)


def _check_duplicates(mapping: Mapping, entries: list[AddressEntry]) -> Iterator[Problem]:
    for side in ("old", "new"):
        seen: dict[Address, AddressEntry] = {}
        for entry in entries:
            address = getattr(entry, side)
            first = seen.setdefault(address, entry)
            if first is entry:
                continue
            where = location_of(mapping, f"{entry.key}.{side}")
            if entry.is_api:
                fact = f"the {side} API address {address} is the {side} address of the node {first.name}"
                hint = (
                    "`api_address` is only for a VIP, a load balancer or a public address. If clients connect to this "
                    "node's own address, remove `api_address`: they follow the node"
                )
                yield Problem(fact, *where, hint, code="api-address-of-node")
            else:
                fact = f"{entry.name} and {first.name} have the same {side} address {address}"
                yield Problem(fact, *where, "give every host its own address", code="duplicate-address")


def _check_cluster_ranges(cluster: Cluster, moving: list[AddressEntry]) -> Iterator[Problem]:
    """Report new addresses in the range of pods or Services.

    If the old address is in the same range, the hosts already work that way: Calico routes each pod's address.
    """
    for network, source in cluster_ranges(cluster).items():
        inside = [entry for entry in moving if entry.new in network]
        for group in _group_workers([entry for entry in inside if entry.old not in network]):
            yield Problem(
                f"the range {network} of {source} contains {format_list(entry.new for entry in group)}",
                *location_of(cluster.mapping, f"{group[0].key}.new"),
                "choose another address: packets to this address would never leave the host",
                code="address-in-cluster-range",
            )
        for group in _group_workers([entry for entry in inside if entry.old in network]):
            yield Problem(
                f"the range {network} of {source} contains {format_list(entry.new for entry in group)}, and "
                f"also the old address {group[0].old}",
                *location_of(cluster.mapping, f"{group[0].key}.new"),
                "the hosts already work with an address in this range. Check that no pod or Service uses the new "
                "address (`kubectl get pods,services -A -o wide`), and exclude it from the address pool",
                "warning",
                code="both-addresses-in-cluster-range",
            )


def _group_workers(entries: list[AddressEntry]) -> list[list[AddressEntry]]:
    """Return all workers as one group, because there can be thousands, and each other entry alone."""
    groups: dict[str, list[AddressEntry]] = {}
    for entry in entries:
        groups.setdefault("workers" if entry.key.startswith("workers.") else entry.key, []).append(entry)
    return list(groups.values())


def _check_use_by_pods(cluster: Cluster, moving: list[AddressEntry]) -> Iterator[Problem]:
    """Report a new address that a static pod such as kube-vip, keepalived or HAProxy already uses."""
    moves = {entry.old: entry.new for entry in moving}
    owners = {entry.new: entry for entry in moving}
    hint = (
        "choose another address, or remove this address from that manifest first. If it is part of a list, the list "
        "must also contain the old address"
    )
    for name, facts in cluster.facts.items():
        for file, text in pod_manifests_of(facts).items():
            if main_command_of(text).program in PROGRAMS:
                continue
            used = [address for address, _ in addresses_in(text) if address in owners]
            lists = [kept.value for kept in find_kept_values(text, moves) if kept.code == ADDRESS_LIST] if used else []
            prepared = {address for value in lists for address, _ in addresses_in(value)}
            for address in dict.fromkeys(address for address in used if address not in prepared):
                fact = (
                    f"{address} already appears in {name}/{file}, as a virtual IP or as the address of another program"
                )
                where = location_of(cluster.mapping, f"{owners[address].key}.new")
                yield Problem(fact, *where, hint, code="address-used-by-pod")


def check_address_typos(mapping: Mapping) -> Iterator[Problem]:
    """Warn about each host that moves to a subnet alone, while most of its neighbors move together.

    Addresses in the subnets of `networks` are skipped, because subnets.py checks them exactly.
    """
    neighbors: dict[IPv4Network | IPv6Network, list[AddressEntry]] = {}
    for entry in entries_of(mapping):
        if not entry.stays and not any(entry.old in network.old for network in mapping.networks):
            neighbors.setdefault(_subnet_of(entry.old), []).append(entry)
    for entries in neighbors.values():
        counts = Counter(_subnet_of(entry.new) for entry in entries)
        ((usual, count),) = counts.most_common(1)
        if count < 2 or count * 2 <= len(entries):
            continue
        for entry in entries:
            if counts[_subnet_of(entry.new)] == 1:
                yield Problem(
                    f"the new address {entry.new} of {entry.name} is not in {usual}, to which its neighbors move",
                    *location_of(mapping, f"{entry.key}.new"),
                    "check the address for a typing error. If it is right, make sure that the subnets reach each other",
                    "warning",
                    code="address-far-from-others",
                )


def _subnet_of(address: Address) -> IPv4Network | IPv6Network:
    return ip_network((address.packed, NEIGHBOR_PREFIX[address.version]), strict=False)
