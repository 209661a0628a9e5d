"""Compares new addresses with the network plugin's own pod ranges, which need not be those of --cluster-cidr."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Network, IPv6Network, collapse_addresses, ip_network

from etcd_renumber.model.change import Cluster
from etcd_renumber.model.cluster_facts import ClusterFacts
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.nodes import cluster_facts_of
from etcd_renumber.planning.ranges import Network
from etcd_renumber.validation.addresses import cluster_ranges
from etcd_renumber.validation.entries import entries_of, format_list, location_of

POOL_HINT = "the plugin may give these addresses to pods. Keep the nodes' subnet out of its pool"


def check_pod_ranges(cluster: Cluster) -> Iterator[Problem]:
    """Refuse an overlap with a block that a node already has. Warn about the rest of a pool."""
    api = cluster_facts_of(cluster)
    # Other checks cover the ranges in the control plane's flags.
    known = cluster_ranges(cluster)
    pools = [pool for pool in api.pod_pools or () if pool not in known]
    for key, ranges in _new_ranges(cluster).items():
        where = location_of(cluster.mapping, key)
        if overlaps := _overlaps(ranges, api.pod_blocks or ()):
            fact = f"the network plugin already routes new addresses to pods: {overlaps}"
            hint = "choose other addresses: packets to these would not reach the nodes"
            yield Problem(fact, *where, hint, code="address-in-pod-block")
        elif overlaps := _overlaps(ranges, pools):
            fact = f"new addresses are in the network plugin's pool for pods: {overlaps}"
            yield Problem(fact, *where, POOL_HINT, "warning", code="address-in-pod-pool")


def check_recovered_addresses(api: ClusterFacts) -> Iterator[Problem]:
    """Warn about the addresses that the Nodes have after a recovery."""
    addresses = [ip_network(address) for node in api.nodes or () for address in node.addresses]
    if overlaps := _overlaps(addresses, api.pod_blocks or ()):
        fact = f"the network plugin routes addresses of nodes to pods: {overlaps}"
        hint = "give these nodes other addresses, and run `recover` again"
        yield Problem(fact, hint=hint, severity="warning", code="address-in-pod-block")
    elif overlaps := _overlaps(addresses, api.pod_pools or ()):
        fact = f"addresses of nodes are in the network plugin's pool for pods: {overlaps}"
        yield Problem(fact, hint=POOL_HINT, severity="warning", code="address-in-pod-pool")


def _new_ranges(cluster: Cluster) -> dict[str, list[Network]]:
    """Return the new subnets, and the new addresses outside them, by their key in the mapping."""
    subnets = [network.new for network in cluster.mapping.networks if network.new != network.old]
    ranges = {"networks": subnets} if subnets else {}
    for entry in entries_of(cluster.mapping):
        if not entry.stays and not any(entry.new in subnet for subnet in subnets):
            ranges.setdefault(entry.key.partition(".")[0], []).append(ip_network(entry.new))
    return ranges


def _overlaps(ranges: Sequence[Network], taken: Sequence[Network]) -> str:
    """Describe the overlaps, or return "" if there are none."""
    # Thousands of nodes have thousands of blocks, but neighbours collapse into a few ranges.
    merged: list[Network] = [
        *collapse_addresses(other for other in taken if isinstance(other, IPv4Network)),
        *collapse_addresses(other for other in taken if isinstance(other, IPv6Network)),
    ]
    found = [f"{own} overlaps {other}" for own in ranges for other in merged if own.overlaps(other)]
    return format_list(found) if found else ""
