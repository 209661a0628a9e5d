"""The IP ranges of pods and Services."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_network

from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.model.change import Cluster

POD_RANGE_FLAGS = ("service-cluster-ip-range", "cluster-cidr")
Network = IPv4Network | IPv6Network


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


def all_pod_ranges(cluster: Cluster) -> set[Network]:
    """Return the pod and Service ranges in all manifests of the cluster."""
    texts = list(cluster.apiservers.values())
    for facts in cluster.facts.values():
        texts += facts.manifests.values()
    return {network for text in texts for _, network in pod_ranges_of(text)}
