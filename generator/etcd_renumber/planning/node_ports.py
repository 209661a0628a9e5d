"""The values of kube-proxy's nodePortAddresses before, during and after a move of the whole cluster."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, ip_network

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.host_facts import Link
from etcd_renumber.model.nodes import NodePorts

Subnet = IPv4Network | IPv6Network


@dataclass(frozen=True)
class _Move:
    old: Address
    new: Address
    old_subnet: Subnet
    new_subnet: Subnet


def node_ports_of(cluster: Cluster) -> NodePorts:
    """Return the entries with which NodePorts answer on both addresses, and those for the time after the change."""
    before = cluster.addons.node_port_addresses
    others = cluster.addons.other_node_addresses
    nodes = cluster.nodes.values()
    moves = [
        _Move(node.old, node.new, _subnet(node.old, node.old_link), _subnet(node.new, node.new_link)) for node in nodes
    ]
    subnets = {entry: subnet for entry in before if (subnet := _parse(entry))}
    if not subnets:
        # NodePorts answer on the Node's own addresses. kube-proxy does not accept "primary" beside subnets.
        own_subnets = (
            *(move.old_subnet for move in moves),
            *(move.new_subnet for move in moves),
            *map(_subnet, others),
        )
        return NodePorts(before, _unique(own_subnets), before)

    if api := cluster.mapping.api_address:
        old_subnet = next((move.old_subnet for move in moves if api.old in move.old_subnet), _subnet(api.old))
        moves.append(_Move(api.old, api.new, old_subnet, _subnet(api.new)))
    added: list[Subnet] = []
    for move in moves:
        matching = [subnet for subnet in subnets.values() if move.old in subnet]
        if matching and not any(move.new in subnet for subnet in (*subnets.values(), *added)):
            is_single = all(subnet.num_addresses == 1 for subnet in matching)
            added.append(_subnet(move.new) if is_single else move.new_subnet)

    remaining = [*(move.new for move in moves), *(node.old for node in nodes if node.old_stays), *others]
    kept = [entry for entry in before if entry not in subnets or not _is_vacated(subnets[entry], moves, remaining)]
    return NodePorts(before, _unique((*before, *added)), _unique((*kept, *added)))


def _is_vacated(subnet: Subnet, moves: list[_Move], remaining: list[Address]) -> bool:
    """Return whether an entry is an old subnet or a part of one, and no node stays in it. A wider entry is kept."""
    is_old = any(move.old in subnet and subnet.prefixlen >= move.old_subnet.prefixlen for move in moves)
    return is_old and not any(address in subnet for address in remaining)


def _subnet(address: Address, link: Link | None = None) -> Subnet:
    return ip_network(f"{address}/{link.prefix if link else address.max_prefixlen}", strict=False)


def _parse(entry: str) -> Subnet | None:
    try:
        return ip_network(entry, strict=False)
    except ValueError:  # "primary"
        return None


def _unique(entries: Iterable[object]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(map(str, entries)))
