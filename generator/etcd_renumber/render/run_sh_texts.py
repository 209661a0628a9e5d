"""What run.sh prints about this particular change: at the hold, after a failure and at the end."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.methods import method_of
from etcd_renumber.model.change import Change
from etcd_renumber.model.mapping import Mapping

MAX_SERVICES_SHOWN = 3


def hold_notes(change: Change) -> Iterator[str]:
    """Yield what the operator must know to pass the hold."""
    if change.topology.cuts_over:
        yield "The cluster still runs on its old addresses. The next stage ends with the shutdown of the nodes."
        yield "Not checked: the new network, its gateway and firewalls, and your access to the consoles."
    elif change.topology.moves_cluster:
        yield "The old and the new addresses both work. The next stage cuts all connections to the old ones."
        yield (
            "Not checked: DNS, firewalls, monitoring, kubeconfigs on other machines, and clients that are idle "
            "or use a NodePort or UDP. Point them to the new addresses first."
        )
        if change.cluster.references.moved_services:
            step = next(line.line for line in change.order if line.phase == "narrow-objects")
            yield f"LoadBalancer Services get their new addresses only in step {step}."
            yield f"To pause there for DNS and a test, run with: --to {step}"


def service_moves(change: Change) -> Iterator[str]:
    """Yield the old and the new address of the first LoadBalancer Services that move."""
    edits = change.cluster.references.moved_services
    yield from (f"Service {edit.name}: {edit.old} -> {edit.new}" for edit in edits[:MAX_SERVICES_SHOWN])
    if others := edits[MAX_SERVICES_SHOWN:]:
        yield f'and {len(others)} more: "LoadBalancer Services" in RUNBOOK.md'


def rollback_impact(mapping: Mapping) -> str:
    """Return the cost of a rollback."""
    if mapping.recovers_objects:
        return "The objects get their old addresses back, which no longer work."
    if method_of(mapping).begins_down:
        return "After a rollback, the cluster is down until the nodes have their old addresses again."
    if mapping.cuts_over:
        return "Once a node is in the new network, a rollback needs a second outage."
    if mapping.moves_cluster:
        return '"run.sh undo" has about the same impact as the steps that it reverses.'
    return "A rollback must be done manually."


def next_tasks(change: Change) -> Iterator[str]:
    """Yield the most important work after the last step."""
    mapping = change.cluster.mapping
    if mapping.moves_cluster and not mapping.recovers:
        yield "Test the applications and their DNS names from outside the cluster."
        yield from service_moves(change)
    if mapping.recovers:
        yield "Run etcd-renumber recover again, to check the applications."
    elif not change.topology.automates_network:
        yield "Check that the new addresses and routes survive a reboot."
    yield 'Update inventories and firewalls: "After the change" in RUNBOOK.md.'
    if mapping.moving_members and not mapping.recovers_objects:
        yield "When the change is closed, delete its snapshots and copies of etcd's data. They contain every Secret."
