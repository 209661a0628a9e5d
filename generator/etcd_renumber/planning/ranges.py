"""The IP ranges of pods and Services, and the networks that the hosts leave."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_network

from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Cluster

POD_RANGE_FLAGS = ("service-cluster-ip-range", "cluster-cidr")
# The runbook joins all ranges into one regular expression.
MAX_WORKER_RANGES = 512
Network = IPv4Network | IPv6Network
Moves = tuple[tuple[Address, Address], ...]


@lru_cache(maxsize=64)
def pod_ranges_of(text: str) -> list[tuple[str, Network]]:
    """Return the flag and the network of each pod or Service range in a manifest. Invalid ranges are skipped."""
    flags = program_flags(text)
    ranges = []
    for flag in POD_RANGE_FLAGS:
        for part in filter(None, flags.get(flag, "").split(",")):
            with suppress(ValueError):
                ranges.append((flag, ip_network(part.strip(), strict=False)))
    return ranges


def old_networks_of(cluster: Cluster) -> tuple[str, ...]:
    """Return the networks that contain an old address but not its new one, such as `192.0.2.0/24`.

    The networks of pods and Services are left out, because they must not change. With many workers, so are the
    narrowest networks around them.
    """
    mapping = cluster.mapping
    texts = list(cluster.apiservers.values())
    for facts in cluster.facts.values():
        texts += facts.manifests.values()
    excluded = frozenset(network for text in texts for _, network in pod_ranges_of(text))
    api = [(mapping.api_address.old, mapping.api_address.new)] if mapping.api_address else []
    workers = tuple((worker.old, worker.new) for worker in mapping.workers if worker.old and worker.new)
    return _networks_left((*mapping.moves().items(), *api), workers, excluded)


def _networks_left(moves: Moves, worker_moves: Moves, excluded: frozenset[Network]) -> tuple[str, ...]:
    # The prefix lengths of the networks, by their first address.
    lengths: dict[Address, set[int]] = {}
    for old, new in moves:
        for bits in reversed(range(1, (int(old) ^ int(new)).bit_length())):
            lengths.setdefault(type(old)(int(old) >> bits << bits), set()).add(old.max_prefixlen - bits)
    for first, length in _widest_networks(worker_moves):
        lengths.setdefault(first, set()).add(length)
    for network in excluded:
        lengths.get(network.network_address, set()).discard(network.prefixlen)
    return tuple(f"{first}/{length}" for first in lengths for length in sorted(lengths[first]))


def _widest_networks(moves: Moves) -> list[tuple[Address, int]]:
    """Return the first address and the prefix length of the networks that these moves leave, widest first."""
    differing = [(int(old), (int(old) ^ int(new)).bit_length()) for old, new in moves]
    ranges: list[tuple[Address, int]] = []
    for bits in reversed(range(1, max((width for _, width in differing), default=0))):
        first_addresses = sorted({old >> bits << bits for old, width in differing if bits < width})
        if len(ranges) + len(first_addresses) > MAX_WORKER_RANGES:
            break
        example = moves[0][0]
        ranges += [(type(example)(first), example.max_prefixlen - bits) for first in first_addresses]
    return ranges
