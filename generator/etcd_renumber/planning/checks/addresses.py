"""Rules over the addresses of the mapping: all different, of one family, not in use, and outside of every range."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv6Address

from etcd_renumber.manifests.identities import BOTH
from etcd_renumber.manifests.pod import PROGRAMS, main_of
from etcd_renumber.manifests.renumber import kept_in
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Address, Cluster, Member, Problem
from etcd_renumber.planning.ranges import of_pods

TWO_CHANGES = "make two changes: first move to addresses that no host uses, then to the final addresses"


def address_rules(cluster: Cluster) -> Iterator[Problem]:
    """All of them, in the order of the mapping."""
    places = cluster.mapping.places
    members = cluster.mapping.members
    yield from _names(cluster)
    families = {a.version for m in members for a in (m.old, m.new)}
    if len(families) > 1:
        hint = "use one address family. To move from IPv4 to IPv6, every listener would first need both"
        yield Problem(
            "the mapping mixes IPv4 and IPv6 addresses",
            places.get("members", ""),
            "members",
            hint,
            code="mixed-address-families",
        )
    for number, member in enumerate(members):
        for side in ("old", "new") if not member.stays else ("old",):
            place = places.get(f"members.{number}.{side}", "")
            yield from _usable(getattr(member, side), place, f"members.{number}.{side}")
        if not member.stays:
            place, key = places.get(f"members.{number}.new", ""), f"members.{number}.new"
            yield from _new_is_new(member, members, place, key)
            yield from _in_ranges(cluster, member, place, key)
            yield from _virtual(cluster, member, place, key)
    yield from _twice(cluster)


def _names(cluster: Cluster) -> Iterator[Problem]:
    seen: set[str] = set()
    for number, member in enumerate(cluster.mapping.members):
        if member.name.lower() in seen:
            place = cluster.mapping.places.get(f"members.{number}.name", "")
            yield Problem(
                f"the member {member.name} is listed twice",
                place,
                f"members.{number}.name",
                "remove one of the entries",
                code="member-listed-twice",
            )
        seen.add(member.name.lower())


def _usable(address: Address, place: str, key: str) -> Iterator[Problem]:
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        code, why = "address-ipv4-mapped", f"an IPv4-mapped IPv6 form of {address.ipv4_mapped}"
    elif isinstance(address, IPv6Address) and (address.scope_id or address.is_link_local):
        code, why = "address-link-local", "valid on only one network link"
    elif address.is_loopback or address.is_unspecified or address.is_multicast or address.is_link_local:
        code, why = "address-unreachable", "not an address that other hosts can connect to"
    else:
        return
    hint = "write the plain IP address that the other members use to connect to this member"
    yield Problem(f"{address} is {why}", place, key, hint, code=code)


def _new_is_new(member: Member, members: tuple[Member, ...], place: str, key: str) -> Iterator[Problem]:
    if member.new == member.old:
        yield Problem(
            f"the old and the new address of {member.name} are both {member.old}",
            place,
            key,
            "if the member keeps its address, write `stays: true` instead of `new:`",
            code="address-unchanged",
        )
        return
    for other in members:
        if other is not member and other.old == member.new:
            fact = f"the new address {member.new} of {member.name} is the old address of {other.name}"
            if other.stays:
                yield Problem(
                    f"{fact}, which keeps it", place, key, "choose another address", code="address-kept-by-other-member"
                )
            elif other.new == member.old:
                yield Problem(f"{fact}: the two members swap addresses", place, key, TWO_CHANGES, code="address-swap")
            else:
                yield Problem(
                    f"{fact}: the addresses form a chain or a cycle", place, key, TWO_CHANGES, code="address-chain"
                )


def _twice(cluster: Cluster) -> Iterator[Problem]:
    for side in ("old", "new"):
        seen: dict[Address, str] = {}
        for number, member in enumerate(cluster.mapping.members):
            address = getattr(member, side)
            if address in seen:
                key = f"members.{number}.{side}"
                fact = f"{member.name} and {seen[address]} have the same {side} address {address}"
                yield Problem(
                    fact,
                    cluster.mapping.places.get(key, ""),
                    key,
                    "give every member its own address",
                    code="duplicate-address",
                )
            seen.setdefault(address, member.name)


def _in_ranges(cluster: Cluster, member: Member, place: str, key: str) -> Iterator[Problem]:
    """Pod and service ranges as kube-apiserver and kube-controller-manager have them.

    Where the old address is in the same range the hosts work so today (Calico routes each pod's address on its own): that
    the new one belongs to no pod and no Service is all that can be asked.
    """
    found = set()
    for name, facts in cluster.facts.items():
        for file, text in facts.manifests.items():
            for flag, network in of_pods(text):
                if member.new not in network or (flag, network) in found:
                    continue
                found.add((flag, network))
                fact = f"{member.new} is inside the range {network} of --{flag} ({name}/{file})"
                if member.old in network:
                    hint = (
                        "the hosts already work with an address in this range. Check that no pod or Service uses the "
                        "new address (`kubectl get pods,services -A -o wide`), and exclude it from the address pool"
                    )
                    yield Problem(
                        f"{fact}, and so is the old address {member.old}",
                        place,
                        key,
                        hint,
                        "warning",
                        code="both-addresses-in-cluster-range",
                    )
                else:
                    hint = "choose another address: packets to this address would never leave the host"
                    yield Problem(fact, place, key, hint, code="address-in-cluster-range")


def _virtual(cluster: Cluster, member: Member, place: str, key: str) -> Iterator[Problem]:
    """An address that another static pod holds for the whole control plane (kube-vip, keepalived, haproxy)."""
    moves = cluster.mapping.moves()
    for name, facts in cluster.facts.items():
        for file, text in facts.manifests.items():
            if main_of(text).program in PROGRAMS or member.new not in {a for a, _ in addresses_in(text)}:
                continue
            prepared = {a for k in kept_in(text, moves) if k.code == BOTH for a, _ in addresses_in(k.value)}
            if member.new not in prepared:
                fact = (
                    f"{member.new} already appears in {name}/{file}, as a virtual IP or as the address of another "
                    "program"
                )
                hint = (
                    "choose another address, or remove this address from that manifest first. If it is part of a "
                    "list, the list must also contain the old address"
                )
                yield Problem(fact, place, key, hint, code="address-used-by-pod")
