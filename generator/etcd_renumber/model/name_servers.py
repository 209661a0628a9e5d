"""The name servers that a move of the whole cluster affects."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.nodes import Node


@dataclass(frozen=True)
class NameServerUse:
    """A name server, and nodes that use it. `new` is None if these nodes keep it."""

    old: Address
    new: Address | None
    nodes: tuple[str, ...]


def new_name_servers_of(node: Node, mapping: Mapping) -> dict[Address, Address]:
    """Return the replacements for this node's name servers. The network of a node that stays does not change."""
    return {old: new for old, new in mapping.name_server_moves().items() if node.moves and old in node.name_servers}


def affected_name_servers(nodes: Iterable[Node], mapping: Mapping) -> list[NameServerUse]:
    """Return the name servers that are replaced, are at an address that moves, or are in a subnet that is left."""
    moving = mapping.all_moves() | mapping.name_server_moves()
    users: dict[tuple[Address, Address | None], list[str]] = {}
    for node in nodes:
        for server in node.name_servers:
            is_left = any(server in network.old and server not in network.new for network in mapping.networks)
            if is_left or server in moving:
                users.setdefault((server, new_name_servers_of(node, mapping).get(server)), []).append(node.name)
    return [NameServerUse(old, new, tuple(names)) for (old, new), names in users.items()]
