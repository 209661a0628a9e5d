"""Ranges of addresses: those of pods and services, and those that the hosts leave."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_network

from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.model.change import Address, Cluster

OF_PODS = ("service-cluster-ip-range", "cluster-cidr")
Network = IPv4Network | IPv6Network


@lru_cache(maxsize=64)
def of_pods(text: str) -> list[tuple[str, Network]]:
    """(flag, range) of pods and services in a manifest. What is no range is left to the process that reads it."""
    flags, found = program_flags(text), []
    for flag in OF_PODS:
        for part in filter(None, flags.get(flag, "").split(",")):
            with suppress(ValueError):
                found.append((flag, ip_network(part.strip(), strict=False)))
    return found


def ranges_left(cluster: Cluster) -> tuple[str, ...]:
    """Return every network that contains an old address but not its new one, such as `192.0.2.0/24`.

    The networks of pods and Services are left out, because they must not change.
    """
    texts = [*cluster.apiservers.values(), *(t for facts in cluster.facts.values() for t in facts.manifests.values())]
    return _left(tuple(cluster.mapping.moves().items()), frozenset(n for text in texts for _, n in of_pods(text)))


@lru_cache(maxsize=1)  # asked for each host
def _left(moves: tuple[tuple[Address, Address], ...], but: frozenset[Network]) -> tuple[str, ...]:
    lengths: dict[Address, set[int]] = {}
    for old, new in moves:
        for bits in reversed(range(1, (int(old) ^ int(new)).bit_length())):
            lengths.setdefault(type(old)(int(old) >> bits << bits), set()).add(old.max_prefixlen - bits)
    for network in but:
        lengths.get(network.network_address, set()).discard(network.prefixlen)
    return tuple(f"{first}/{length}" for first, its in lengths.items() for length in sorted(its))
