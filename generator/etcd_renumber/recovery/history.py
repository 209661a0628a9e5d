"""The addresses and subnets that a cluster had earlier, once no node uses them any more.

An address is known if a change has recorded it or the user has stated it. Other evidence only makes it likely. A
reference to a likely address is reported, but never rewritten.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from ipaddress import ip_address, ip_network

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import Mapping, Network
from etcd_renumber.model.node_state import API, Move
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.addresses import possible_former_addresses
from etcd_renumber.recovery.diagnosis import Diagnosis
from etcd_renumber.recovery.hosts import RecoverySurvey
from etcd_renumber.recovery.references import server_references

OPTION = "--moved"
# No host keeps the prefix length of a subnet that it has left. These are the most common ones.
USUAL_PREFIX = {4: 24, 6: 64}
# `kubeadm config print init-defaults` has this in place of an address.
KUBEADM_PLACEHOLDER = ip_address("1.2.3.4")

# The present address for each former one.
Moves = dict[Address, Address]


@dataclass(frozen=True)
class History:
    """Former addresses and subnets, each with the present one."""

    moves: Moves = field(default_factory=dict)
    networks: tuple[Network, ...] = ()


def known_history(
    survey: RecoverySurvey, diagnosis: Diagnosis, mappings: Collection[Mapping], stated: History
) -> History:
    """Return what the user has stated, and what the hosts and the `mappings` of recoveries have recorded."""
    successors = defaultdict(set)
    for old, new in _recorded_moves(survey, diagnosis, mappings):
        successors[old].add(new)
    # If two nodes have had an address, it is unknown which of them a reference means.
    moves = {old: new for old, (new, *others) in successors.items() if not others} | stated.moves
    assumed = (network for network in _subnets_of(survey, moves, is_wide=False) if _keeps_host_parts(network, moves))
    networks = [Network(entry.old, entry.new, _gateway_in(survey, entry)) for entry in stated.networks]
    networks += [network for network in assumed if not any(_overlap(network, entry) for entry in stated.networks)]
    return History(moves, tuple(networks))


def likely_history(
    survey: RecoverySurvey, diagnosis: Diagnosis, mappings: Collection[Mapping], known: History
) -> History:
    """Return the known history, and what certificates, kubeadm's files and the host parts of addresses suggest."""
    in_use = survey.node_addresses | api_endpoints(survey)
    moves = dict(_recorded_moves(survey, diagnosis, mappings))
    for node in diagnosis.nodes:
        if node.host.roles.server:
            for old in (*possible_former_addresses(survey, node.host), *node.host.about.state.advertised):
                is_address = not (old.is_unspecified or old.is_loopback or old == KUBEADM_PLACEHOLDER)
                if is_address and old not in in_use and old.version == node.address.version:
                    moves.setdefault(old, node.address)
    moves |= known.moves
    networks = tuple(dict.fromkeys((*known.networks, *_subnets_of(survey, moves, is_wide=True))))

    # A worker or a VIP that was repaired by hand leaves no trace of its former address.
    for network in [network for network in networks if _keeps_host_parts(network, moves)]:
        explained = {new for old, new in moves.items() if old in network.old}
        for address in sorted(in_use - explained, key=int):
            host_part = int(address) - int(network.new.network_address)
            if address in network.new and host_part < network.old.num_addresses:
                moves.setdefault(network.old[host_part], address)
    return History(moves, networks)


def require_possible(survey: RecoverySurvey, stated: History) -> None:
    """Raise Refused if the cluster contradicts a value of --moved."""
    in_use = survey.node_addresses | api_endpoints(survey)
    facts = []
    for old, new in stated.moves.items():
        if new not in in_use:
            facts.append(f"{new} is not the present address of a node or of the API")
        elif old in in_use:
            facts.append(f"{old} is still the address of a node or of the API")
    for network in stated.networks:
        if not any(address in network.new for address in survey.node_addresses):
            facts.append(f"no node is in {network.new}")
        elif any(address in network.old for address in survey.node_addresses):
            facts.append(f"a node is still in {network.old}")
    if facts:
        hint = "write the former value before the equals sign, and the present one after it"
        raise Refused(*(Problem(fact, OPTION, hint=hint, code="stated-move-impossible") for fact in facts))


def api_endpoints(survey: RecoverySurvey) -> frozenset[Address]:
    """Return the present addresses of the API that are not those of nodes."""
    servers = {reference.address for reference in server_references(survey) if not reference.address.is_loopback}
    return (survey.vips | servers) - survey.node_addresses


def _recorded_moves(
    survey: RecoverySurvey, diagnosis: Diagnosis, mappings: Iterable[Mapping]
) -> Iterator[tuple[Address, Address]]:
    """Yield each recorded address that its owner no longer has, with the owner's present address."""
    records = [move for host in survey.hosts for move in host.about.state.earlier_changes]
    records += [move for mapping in mappings for move in _moves_in(mapping)]
    nodes = {node.host.name: node for node in diagnosis.nodes}
    candidates = (entry for host in survey.control_plane for entry in host.about.references.candidates)
    of_services = {entry.span.first for entry in candidates if entry.rule.rewrite == "assigned"}
    in_use = survey.node_addresses | api_endpoints(survey) | of_services
    present_api = next((move.new for move in records if move.owner == API and move.new in in_use), None)
    for move in dict.fromkeys(records):
        if node := nodes.get(move.owner):
            own = {interface.ip for interface, _ in survey.interfaces_of(node.host)}
            if move.old not in own and move.old.version == node.address.version:
                yield move.old, node.address
        elif move.old not in in_use:
            if move.new in in_use:
                yield move.old, move.new
            elif move.owner == API and present_api:
                yield move.old, present_api


def _moves_in(mapping: Mapping) -> Iterator[Move]:
    for host in mapping.nodes:
        yield from (Move(host.name, old, host.new) for old in (host.old, *host.earlier) if old and host.new)
    if mapping.api_address:
        yield Move(API, mapping.api_address.old, mapping.api_address.new)


def _subnets_of(survey: RecoverySurvey, moves: Moves, is_wide: bool) -> list[Network]:
    """Return the subnets that all nodes have left. Each has the usual size or that of the node's present subnet.

    It is the smaller of the two, unless `is_wide` is set.
    """
    present = {own.ip: own.network for host in survey.hosts for own, _ in survey.interfaces_of(host)}
    subnets = set(present.values())
    networks = []
    for old, new in moves.items():
        if new not in present or any(old in subnet for subnet in subnets):
            continue
        shorter, longer = sorted((USUAL_PREFIX[old.version], present[new].prefixlen))
        for prefix in (shorter, longer) if is_wide else (longer,):
            network = Network(ip_network((old, prefix), strict=False), ip_network((new, prefix), strict=False))
            networks.append(network)
    return [
        Network(network.old, network.new, _gateway_in(survey, network))
        for network in dict.fromkeys(networks)
        if network.old.num_addresses > 2 and not any(address in network.old for address in survey.node_addresses)
    ]


def _keeps_host_parts(network: Network, moves: Moves) -> bool:
    """Return whether the new subnet has the layout of the old one. After DHCP, nothing shows where a pool may be."""
    shift = int(network.new.network_address) - int(network.old.network_address)
    return all(int(new) - int(old) == shift for old, new in moves.items() if old in network.old)


def _overlap(first: Network, second: Network) -> bool:
    return first.old.network_address in second.old or second.old.network_address in first.old


def _gateway_in(survey: RecoverySurvey, network: Network) -> Address | None:
    gateways = (route.gateway for host in survey.hosts for route in host.about.default_routes)
    return next((gateway for gateway in gateways if gateway in network.new), None)
