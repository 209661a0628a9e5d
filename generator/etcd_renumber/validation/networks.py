"""What names the network of the hosts instead of a host: ranges in flags and variables, and virtual addresses."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network

from etcd_renumber.manifests.apiserver import FILE
from etcd_renumber.manifests.etcd import flags_in
from etcd_renumber.manifests.kept import Place, where
from etcd_renumber.manifests.pod import PROGRAMS, containers_of, main_of, variables_of, words_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import addresses_in, may_hold_an_address, renumber
from etcd_renumber.model.change import Address, Cluster, Facts
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.ranges import OF_PODS, Network
from etcd_renumber.validation.api_address import NEW_API_ADDRESS_BY_HAND
from etcd_renumber.validation.unit import place_of

RANGE = re.compile(r"(?<![\w.:/])[0-9A-Fa-f.:]+/\d{1,3}(?![\w./])")
ONE_NETWORK = {4: 24, 6: 64}  # with so many bits in common two addresses are taken for neighbours
MOST_IN_HINT = 10
VIRTUAL = re.compile(r"kube-?vip|keepalived|vrrp", re.IGNORECASE)


def network_rules(cluster: Cluster) -> Iterator[Problem]:
    """Nothing where the new addresses are in the same networks as the old ones."""
    yield from _ranges(cluster)
    # A move of the whole cluster has facts that show the subnet of each VIP. See api_address.py.
    if not cluster.mapping.moves_cluster:
        yield from _virtual_addresses(cluster)


def _ranges(cluster: Cluster) -> Iterator[Problem]:
    """One problem for each setting and range, on all hosts: a member that stays calls the others, too."""
    moves = cluster.mapping.all_moves()
    found: dict[tuple[str, str, bool], list[Place]] = {}
    outside: dict[tuple[str, str, bool], dict[Address, Address]] = {}
    every = {host: list(_processes(facts)) for host, facts in cluster.facts.items()}
    every |= {host: [(FILE, s) for s in _containers(text)] for host, text in cluster.apiservers.items()}
    for host, processes in every.items():
        for file, settings in processes:
            has_proxy = any(name.lower() == "https_proxy" and value for name, value in settings.items())
            for name, value in settings.items():
                for text, lost in _lost(value, moves) if may_hold_an_address(value) and name[2:] not in OF_PODS else ():
                    key = name, text, has_proxy and name.lower() == "no_proxy"
                    found.setdefault(key, []).append((host, file, 0))
                    outside.setdefault(key, {}).update(lost)
    for (name, text, is_proxied), places in found.items():
        lost = outside[name, text, is_proxied]
        old, new = next(iter(lost.items()))
        fact = f"{name} in {where(places)} contains the range {text}, which includes {old} but not {new}"
        missing = "the range of the new addresses"
        if len(lost) <= MOST_IN_HINT:
            missing = f"{','.join(map(str, lost.values()))} or their range"
        hint = f"add {missing} to this setting on every host, then collect the facts again"
        code = "range-misses-new-address"
        if is_proxied:
            code = "no-proxy-misses-new-address"
            hint += ". Otherwise these processes connect to the new addresses through the proxy"
        elif name.lower() != "no_proxy":
            hint = f"check what this setting controls. If it must include the hosts, {hint}"
        host, file, _ = places[0]
        place = cluster.mapping.facts / host / "manifests" / file
        place = place_of(cluster.facts[host], file) if host in cluster.facts else place
        yield Problem(fact, str(place), name.lstrip("-"), hint, "error" if is_proxied else "warning", code=code)


def _processes(facts: Facts) -> Iterator[tuple[str, dict[str, str]]]:
    """(file, settings) of each container, and of etcd's unit."""
    yield from ((file, settings) for file, text in facts.manifests.items() for settings in _containers(text))
    if facts.etcd and facts.etcd.unit:
        yield next(iter(facts.unit_files)), _settings(facts.etcd.unit.variables, facts.etcd.unit.arguments)


def _containers(text: str) -> Iterator[dict[str, str]]:
    for container in containers_of(text):
        words = " ".join(words_of(container)).split()  # of a shell, too
        yield _settings(variables_of(container), words)


def _settings(variables: Mapping[str, str], words: Sequence[str]) -> dict[str, str]:
    """Variables by their names, flags with their dashes."""
    return {**variables, **{f"--{name}": value for name, value in flags_in(words).items()}}


def _lost(value: str, moves: Mapping[Address, Address]) -> Iterator[tuple[str, dict[Address, Address]]]:
    """Each range of a setting with the moves that lead out of it, and into nothing else that the setting will name."""
    if not RANGE.search(value):
        return
    after = renumber(value, moves)
    named, ranges = {a for a, _ in addresses_in(after)}, [n for _, n in _ranges_in(after)]
    for text, network in _ranges_in(value):
        lost = {o: n for o, n in moves.items() if o in network and n not in named and not any(n in r for r in ranges)}
        if lost:
            yield text, lost


def _ranges_in(value: str) -> list[tuple[str, Network]]:
    found = []
    for match in RANGE.finditer(value):
        try:
            found.append((match[0], ip_network(match[0], strict=False)))
        except ValueError:
            continue  # a date, a path
    return found


def _virtual_addresses(cluster: Cluster) -> Iterator[Problem]:
    """That of kube-vip or keepalived in a network that all hosts leave. Its width is unknown: the nearest address counts."""
    members = cluster.mapping.members
    olds = [m.old for m in members]
    later = [*(m.new for m in members), *(m.old for m in members if m.old_stays)]
    found: dict[Address, list[Place]] = {}
    first: dict[Address, str] = {}
    for host, facts in cluster.facts.items():
        for address, file, place in _announced(facts):
            is_other = address in olds or int(address) % 256 == 0  # a member's, or a range
            if not is_other and ONE_NETWORK[address.version] > _shared(address, later) < _shared(address, olds):
                found.setdefault(address, []).append((host, file, 0))
                first.setdefault(address, place)
    hint = "a virtual IP that is announced by ARP needs a host in its own network. "
    if METHODS[cluster.mapping.method].needs_quorum and cluster.mapping.addresses == "both":
        hint += "To move it with the hosts, add `api_address`, list every worker with its address, and collect again"
    else:
        hint += f"This change cannot move it, and kubelets that use it will have no API. {NEW_API_ADDRESS_BY_HAND}"
    for address, places in found.items():
        fact = f"the virtual IP {address} in {where(places)} seems to be in the old network and may become unreachable"
        yield Problem(fact, first[address], "", hint, "warning", code="virtual-ip-in-old-network")


def _announced(facts: Facts) -> Iterator[tuple[Address, str, str]]:
    """(address, file on the host, place in the facts) of what may be a virtual address."""
    for file, text in facts.manifests.items():
        if main_of(text).program not in PROGRAMS and VIRTUAL.search(text):
            yield from ((address, file, f"{place_of(facts, file)}:{line}") for address, line in addresses_in(text))
    for text, file in facts.about.virtual if facts.about else ():
        yield from ((address, file, str(facts.folder / "host.txt")) for address, _ in addresses_in(text))


def _shared(address: Address, others: list[Address]) -> int:
    """How many bits it has in common with the nearest of them."""
    same = [o for o in others if o.version == address.version]
    return max((address.max_prefixlen - (int(address) ^ int(o)).bit_length() for o in same), default=0)
