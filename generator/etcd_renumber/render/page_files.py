"""The configuration files that a move of the whole cluster edits, as RUNBOOK.md shows them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address, renumber
from etcd_renumber.model.change import Change
from etcd_renumber.model.endpoint_drivers import VRRP_KINDS
from etcd_renumber.model.name_servers import new_name_servers_of
from etcd_renumber.model.nodes import NETWORK_KINDS, ConfigFile, Node
from etcd_renumber.render.markdown import code, join_names, verbatim

MAX_FILES = 30
MAX_LINES = 20
# A line of a network file that sets name servers. Examples: "DNS=192.0.2.1", and "- 192.0.2.1" in netplan
NAME_SERVER_LINE = re.compile(r"(?:dns|nameservers|addresses:|- [\"']?[0-9a-f]*[.:])[^/]*", re.IGNORECASE)


@dataclass(frozen=True)
class ShownFile:
    """A file on one node, and the other nodes on which it differs only in their own name and address."""

    kind: str
    path: str
    host: str
    other_hosts: str
    lines: list[str]  # each with a label, such as "before:"
    lines_left_out: int


def shown_files(change: Change) -> tuple[list[ShownFile], int]:
    """Return the files to show, and the number of those that do not fit on the page."""
    nodes = change.cluster.nodes.values()
    copies = Counter((file.path, file.lines) for node in nodes for file in node.files)
    groups: dict[object, tuple[ConfigFile, list[Node]]] = {}
    for node in nodes:
        for file in node.files:
            key = _group_key(file, node, is_unique=copies[file.path, file.lines] == 1)
            groups.setdefault(key, (file, []))[1].append(node)
    distinct = list(groups.values())
    moves = change.cluster.mapping.all_moves()
    shown = [_show_file(change, file, hosts, moves) for file, hosts in distinct[:MAX_FILES]]
    return shown, sum(len(hosts) for _, hosts in distinct[MAX_FILES:])


def _group_key(file: ConfigFile, node: Node, is_unique: bool) -> object:
    """Return a key that is equal for files which are the same, or differ only in their own node's name and address."""
    text = "\n".join(file.lines[:MAX_LINES])
    if is_unique:
        text = text.replace(str(node.old), "OLD").replace(node.node_name, "NAME")
    network = (node.old_stays, node.old_link, node.new_link, node.old_gateway, node.new_gateway)
    return file.path, text, len(file.lines), network if file.kind in NETWORK_KINDS else None


def _show_file(change: Change, file: ConfigFile, nodes: list[Node], moves: Mapping[Address, Address]) -> ShownFile:
    mapping = change.cluster.mapping
    node = nodes[0]
    name_servers = new_name_servers_of(node, mapping)
    lines = []
    for before in file.lines[:MAX_LINES]:
        if file.kind == "resolver":
            after = renumber(before, name_servers)
        elif file.kind not in NETWORK_KINDS:
            after = renumber(before, moves)
        elif NAME_SERVER_LINE.fullmatch(before):
            after = renumber(before, {node.old: node.new} | name_servers)
        else:
            after = _in_new_network(before, node)
        if file.kind in VRRP_KINDS and mapping.api_address:
            after = _with_vip_prefix(after, mapping.api_address.new, change.new_vip.prefix)
        if after != before:
            stays = file.kind in NETWORK_KINDS and node.old_stays and renumber(before, {node.old: node.new}) != before
            lines += [f"stays:  {before}", f"added:  {after}"] if stays else [f"before: {before}", f"after:  {after}"]
    return ShownFile(
        kind=file.kind,
        path=code(file.path),
        host=node.name,
        other_hosts=join_names([other.name for other in nodes[1:]], 5),
        lines=[verbatim(line) for line in lines],
        lines_left_out=max(0, len(file.lines) - MAX_LINES),
    )


def _in_new_network(line: str, node: Node) -> str:
    """Return a line of the network configuration with the node's new address, prefix length and gateway."""
    moves = {node.old: node.new}
    if node.old_gateway and node.new_gateway:
        moves[node.old_gateway] = node.new_gateway
    line = renumber(line, moves)
    if node.old_link and node.new_link:
        line = line.replace(f"{node.new}/{node.old_link.prefix}", f"{node.new}/{node.new_link.prefix}")
    return line


def _with_vip_prefix(line: str, vip: Address, prefix: str) -> str:
    """Return the line with the prefix length of the VIP's new network. A VIP without a subnet keeps its own."""
    if prefix == "-":
        return line
    return re.sub(rf"{re.escape(str(vip))}/(?!{vip.max_prefixlen}\b)[0-9]+", f"{vip}/{prefix}", line)
