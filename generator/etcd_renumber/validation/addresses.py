"""Rules over the addresses of the mapping: all different, of one family, not in use, and outside of every range."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv6Address, ip_network

from etcd_renumber.manifests.identities import BOTH
from etcd_renumber.manifests.pod import PROGRAMS, main_of
from etcd_renumber.manifests.renumber import kept_in
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Address, Cluster, Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.ranges import Network, of_pods
from etcd_renumber.validation.entries import Entry, entries_of, listed, location

NETMASKS = ip_network("255.0.0.0/8")
TWO_CHANGES = "make two changes: first move to addresses that no host uses, then to the final addresses"


def address_rules(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems of the members', the workers' and the API's addresses."""
    mapping = cluster.mapping
    entries = entries_of(mapping)
    moving = [entry for entry in entries if not entry.stays]
    yield from basic_address_rules(mapping)
    yield from _new_is_new(mapping, entries)
    yield from _in_cluster_ranges(cluster, moving)
    yield from _used_by_pods(cluster, [entry for entry in moving if not entry.is_api])
    yield from _duplicates(mapping, entries)


def basic_address_rules(mapping: Mapping) -> Iterator[Problem]:
    """Yield the problems that do not depend on whether old and new addresses are in use at the same time."""
    entries = entries_of(mapping)
    yield from _names(mapping)
    yield from _families(mapping, entries)
    for entry in entries:
        for side in ("old",) if entry.stays else ("old", "new"):
            yield from _usable(getattr(entry, side), *location(mapping, f"{entry.key}.{side}"))


def cluster_ranges(cluster: Cluster) -> dict[Network, str]:
    """Return the ranges of pods and Services, each with the first flag and file in which it appears."""
    found: dict[Network, str] = {}
    for name, facts in cluster.facts.items():
        for file, text in facts.manifests.items():
            for flag, network in of_pods(text):
                found.setdefault(network, f"--{flag} ({name}/{file})")
    return found


def _names(mapping: Mapping) -> Iterator[Problem]:
    seen: set[str] = set()
    for number, member in enumerate(mapping.members):
        if member.name.lower() in seen:
            fact, hint = f"the member {member.name} is listed twice", "remove one of the entries"
            yield Problem(fact, *location(mapping, f"members.{number}.name"), hint, code="member-listed-twice")
        seen.add(member.name.lower())


def _families(mapping: Mapping, entries: list[Entry]) -> Iterator[Problem]:
    """Report each key of the mapping that has another IP version than the first member."""
    versions = [(entry.key, {entry.old.version, entry.new.version}) for entry in entries]
    for network in mapping.networks:
        versions.append(("networks", {one.version for one in (network.old, network.new, network.gateway) if one}))
    expected = {mapping.members[0].old.version}
    hint = "use one address family. To move from IPv4 to IPv6, every listener would first need both"
    for key in dict.fromkeys(key.partition(".")[0] for key, found in versions if found != expected):
        fact = "the mapping mixes IPv4 and IPv6 addresses"
        yield Problem(fact, *location(mapping, key), hint, code="mixed-address-families")


def _usable(address: Address, place: str, key: str) -> Iterator[Problem]:
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        code, why = "address-ipv4-mapped", f"an IPv4-mapped IPv6 form of {address.ipv4_mapped}"
    elif isinstance(address, IPv6Address) and (address.scope_id or address.is_link_local):
        code, why = "address-link-local", "valid on only one network link"
    elif address.is_loopback or address.is_unspecified or address.is_multicast or address.is_link_local:
        code, why = "address-unreachable", "not an address that other hosts can connect to"
    elif address in NETMASKS:
        code, why = "address-unreachable", "a netmask or the broadcast address"
    else:
        return
    hint = "write the plain IP address to which the other hosts connect"
    yield Problem(f"{address} is {why}", place, key, hint, code=code)


def _new_is_new(mapping: Mapping, entries: list[Entry]) -> Iterator[Problem]:
    """Old and new addresses are in use at the same time, so no new address may be an old one."""
    owners = {entry.old: entry for entry in reversed(entries)}
    for entry in entries:
        other = owners.get(entry.new)
        if entry.stays or other is None:
            continue
        fact = f"the new address {entry.new} of {entry.name} is the old address of {other.name}"
        if entry.new == entry.old:
            code, fact = "address-unchanged", f"the old and the new address of {entry.name} are both {entry.old}"
            hint = "if the host keeps its address, write `stays: true` instead of `new:`"
            if entry.is_api:
                hint = "if the API keeps its address, remove `api_address`"
        elif other.stays:
            code, fact, hint = "address-kept-by-other-member", f"{fact}, which keeps it", "choose another address"
        elif other.new == entry.old:
            code, fact, hint = "address-swap", f"{fact}: the two swap addresses", TWO_CHANGES
        else:
            code, fact, hint = "address-chain", f"{fact}: the addresses form a chain or a cycle", TWO_CHANGES
        yield Problem(fact, *location(mapping, f"{entry.key}.new"), hint, code=code)


def _duplicates(mapping: Mapping, entries: list[Entry]) -> Iterator[Problem]:
    for side in ("old", "new"):
        seen: dict[Address, Entry] = {}
        for entry in entries:
            address = getattr(entry, side)
            first = seen.setdefault(address, entry)
            if first is entry:
                continue
            where = location(mapping, f"{entry.key}.{side}")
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


def _in_cluster_ranges(cluster: Cluster, moving: list[Entry]) -> Iterator[Problem]:
    """Report new addresses in the range of pods or Services.

    If the old address is in the same range, the hosts already work that way: Calico routes each pod's address.
    """
    for network, source in cluster_ranges(cluster).items():
        inside = [entry for entry in moving if entry.new in network]
        for group in _grouped([entry for entry in inside if entry.old not in network]):
            yield Problem(
                f"the range {network} of {source} contains {listed(entry.new for entry in group)}",
                *location(cluster.mapping, f"{group[0].key}.new"),
                "choose another address: packets to this address would never leave the host",
                code="address-in-cluster-range",
            )
        for group in _grouped([entry for entry in inside if entry.old in network]):
            yield Problem(
                f"the range {network} of {source} contains {listed(entry.new for entry in group)}, and also the old "
                f"address {group[0].old}",
                *location(cluster.mapping, f"{group[0].key}.new"),
                "the hosts already work with an address in this range. Check that no pod or Service uses the new "
                "address (`kubectl get pods,services -A -o wide`), and exclude it from the address pool",
                "warning",
                code="both-addresses-in-cluster-range",
            )


def _grouped(entries: list[Entry]) -> list[list[Entry]]:
    """Return all workers as one group, because there can be thousands, and each other entry alone."""
    groups: dict[str, list[Entry]] = {}
    for entry in entries:
        groups.setdefault("workers" if entry.key.startswith("workers.") else entry.key, []).append(entry)
    return list(groups.values())


def _used_by_pods(cluster: Cluster, moving: list[Entry]) -> Iterator[Problem]:
    """Report a new address that a static pod such as kube-vip, keepalived or HAProxy already uses."""
    moves = {entry.old: entry.new for entry in moving}
    owners = {entry.new: entry for entry in moving}
    hint = (
        "choose another address, or remove this address from that manifest first. If it is part of a list, the list "
        "must also contain the old address"
    )
    for name, facts in cluster.facts.items():
        for file, text in facts.manifests.items():
            if main_of(text).program in PROGRAMS:
                continue
            used = [address for address, _ in addresses_in(text) if address in owners]
            lists = [kept.value for kept in kept_in(text, moves) if kept.code == BOTH] if used else []
            prepared = {address for value in lists for address, _ in addresses_in(value)}
            for address in dict.fromkeys(address for address in used if address not in prepared):
                fact = (
                    f"{address} already appears in {name}/{file}, as a virtual IP or as the address of another program"
                )
                where = location(cluster.mapping, f"{owners[address].key}.new")
                yield Problem(fact, *where, hint, code="address-used-by-pod")
