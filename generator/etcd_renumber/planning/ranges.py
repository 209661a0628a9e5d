"""Ranges of addresses: those of pods and services, and those that the hosts leave."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_network

from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.model.change import Address, Cluster

OF_PODS = ("service-cluster-ip-range", "cluster-cidr")
# The runbook joins all ranges into one regular expression.
MOST_RANGES_OF_WORKERS = 512
Network = IPv4Network | IPv6Network
Moves = tuple[tuple[Address, Address], ...]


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
    """Return the networks that contain an old address but not its new one, such as `192.0.2.0/24`.

    The networks of pods and Services are left out, because they must not change. With many workers, so are the
    narrowest networks around them.
    """
    mapping = cluster.mapping
    texts = [*cluster.apiservers.values(), *(t for facts in cluster.facts.values() for t in facts.manifests.values())]
    api = [(mapping.api_address.old, mapping.api_address.new)] if mapping.api_address else []
    workers = tuple((worker.old, worker.new) for worker in mapping.workers if worker.old and worker.new)
    return _left((*mapping.moves().items(), *api), workers, frozenset(n for text in texts for _, n in of_pods(text)))


@lru_cache(maxsize=1)  # asked for each host
def _left(moves: Moves, of_workers: Moves, but: frozenset[Network]) -> tuple[str, ...]:
    lengths: dict[Address, set[int]] = {}
    for old, new in moves:
        for bits in reversed(range(1, (int(old) ^ int(new)).bit_length())):
            lengths.setdefault(type(old)(int(old) >> bits << bits), set()).add(old.max_prefixlen - bits)
    for first, length in _widest(of_workers):
        lengths.setdefault(first, set()).add(length)
    for network in but:
        lengths.get(network.network_address, set()).discard(network.prefixlen)
    return tuple(f"{first}/{length}" for first, its in lengths.items() for length in sorted(its))


def _widest(moves: Moves) -> list[tuple[Address, int]]:
    """Return the first address and the prefix length of the networks that these moves leave, widest first."""
    differing = [(int(old), (int(old) ^ int(new)).bit_length()) for old, new in moves]
    found: list[tuple[Address, int]] = []
    for bits in reversed(range(1, max((width for _, width in differing), default=0))):
        firsts = sorted({old >> bits << bits for old, width in differing if bits < width})
        if len(found) + len(firsts) > MOST_RANGES_OF_WORKERS:
            break
        example = moves[0][0]
        found += [(type(example)(first), example.max_prefixlen - bits) for first in firsts]
    return found
