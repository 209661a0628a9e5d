"""What `plan` shows about a move of the whole cluster: what moves, and the steps in batches."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

from etcd_renumber.model.change import Change, Line
from etcd_renumber.model.method import Action
from etcd_renumber.model.nodes import BALANCER_KINDS, NETWORK_KINDS, VIP_KINDS, Node

MOST_WORKERS_SHOWN = 20


def node_rows(change: Change) -> list[tuple[str, str, str, str]]:
    """Return a table with each member and the first workers. Workers that move come before those that stay."""
    members, workers = _members_and_workers(change)
    shown = sorted(workers, key=lambda node: not node.moves)[:MOST_WORKERS_SHOWN]
    rows = [
        ("NODE", "ROLE", "OLD ADDRESS", "NEW ADDRESS"),
        *((node.name, "control plane", str(node.old), _new_address(node)) for node in members),
        *((node.name, "worker", str(node.old), _new_address(node)) for node in shown),
    ]
    if others := len(workers) - len(shown):
        rows.append((f"({others} more)", "worker", "", ""))
    return rows


def summary_rows(change: Change) -> list[tuple[str, str]]:
    """Return a label and a text for each part of the cluster that this change touches."""
    mapping, addons = change.cluster.mapping, change.cluster.addons
    members, workers = _members_and_workers(change)
    rows = [("Control plane nodes:", _how_many_move(members)), ("Workers:", _how_many_move(workers))]
    if api := mapping.api_address:
        rows.append(("API address:", f"{api.old} -> {api.new}"))
    for network in mapping.networks:
        gateway = f", gateway {network.gateway}" if network.gateway else ""
        rows.append(("Subnet:", f"{network.old} -> {network.new}{gateway}"))

    endpoint = _programs(change, *BALANCER_KINDS, *VIP_KINDS)
    if change.topology.external_endpoint:
        endpoint.append("external, changed manually")
    if endpoint:
        rows.append(("API endpoint:", ", ".join(endpoint)))
    if mapping.recovers:
        return rows
    if any(node.moves for node in change.cluster.nodes.values()):
        rows.append(("Network plugin:", addons.plugin or "none"))
    if any(node.gains_address or node.loses_address for node in change.cluster.nodes.values()):
        rows.append(("Host addresses:", _who_changes_addresses(change)))
    return rows


def step_rows(change: Change) -> list[tuple[str, str, str]]:
    """Return the step numbers, the hosts and the text of each batch, and of each step that is in no batch."""
    rows = []
    for _, group in groupby(change.order, key=lambda line: line.batch or line.line):
        first, *others = lines = list(group)
        if others:
            rows.append((f"{first.line}-{others[-1].line}", _hosts(lines), _text_of_batch(change, first)))
        else:
            rows.append((str(first.line), first.host, first.text))
    return rows


def _members_and_workers(change: Change) -> tuple[list[Node], list[Node]]:
    nodes, mapping = change.cluster.nodes, change.cluster.mapping
    return [nodes[member.name] for member in mapping.members], [nodes[worker.name] for worker in mapping.workers]


def _new_address(node: Node) -> str:
    if not node.moves:
        return "unchanged"
    return f"{node.new} (the host also keeps its old address)" if node.old_stays else str(node.new)


def _how_many_move(nodes: Sequence[Node]) -> str:
    return f"{sum(node.moves for node in nodes)} of {len(nodes)} move" if nodes else "none"


def _programs(change: Change, *kinds: str) -> list[str]:
    return [kind for kind in kinds if any(node.files_of(kind) for node in change.cluster.nodes.values())]


def _who_changes_addresses(change: Change) -> str:
    if change.topology.automates_network:
        return f"changed by the runbook ({', '.join(_programs(change, *NETWORK_KINDS))})"
    return "changed by address_command" if change.cluster.mapping.address_command else "changed manually"


def _hosts(lines: Sequence[Line]) -> str:
    if len(lines) == 2:
        return f"{lines[0].host}, {lines[1].host}"
    return f"{lines[0].host} to {lines[-1].host} ({len(lines)} nodes)"


def _text_of_batch(change: Change, line: Line) -> str:
    """The text of an address step has one host's addresses, so a batch gets a general one."""
    if line.kind == "address" and isinstance(step := change.step(line), Action):
        return step.summary.format(old="the old address", new="the new address")
    return line.text
