"""The files from which a host's scripts learn what counts as a reference, and the references in RUNBOOK.md."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from ipaddress import ip_address

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change
from etcd_renumber.model.reference_rules import FILE, INSTALLER_FILE, MOUNT, rules_text
from etcd_renumber.model.references import Edit, Reference
from etcd_renumber.render.markdown import code, escape_cell, escape_cells, escape_text, join_names, verbatim

MAX_NAMES_ON_FIRST_SHEET = 3


@dataclass(frozen=True)
class Task:
    """What the user must do about one address in one object or file. The texts are Markdown."""

    title: str
    fields: str
    step: int  # the step that it blocks, or 0 if the plan has no such step
    is_due_first: bool
    follows_service: bool  # its new address works only after narrow-objects
    advice: str
    commands: list[str]
    id: str


@dataclass(frozen=True)
class ReferencesPage:
    """The values of pages/runbook/references.md.j2."""

    tasks: list[Task]
    task_names: str
    rewritten: list[list[str]]
    services: list[list[str]]
    service_names: str
    owned: list[tuple[str, str]]
    installer_files: list[str]
    installer_advice: str
    keeps_old_entries: bool
    unchanged: list[list[str]]
    unchecked: list[str]


def reference_files(change: Change) -> dict[str, str]:
    """Return the rules and the scope for a host's folder. lib/references/judgement.sh describes the scope's lines."""
    scope = change.reference_scope
    references = change.cluster.references
    edits = _edits_by_address(change)
    rows: list[tuple[object, ...]] = []
    rows += [("move", old, new, "kept" if old in scope.kept else "removed") for old, new in scope.moves.items()]
    rows += [("service", address) for address in _service_addresses(change)]
    rows += [("subnet", network.old) for network in scope.left_networks]
    rows += [("pod-range", network) for network in scope.pod_ranges]
    for reference in references.treated_as("rewritten"):
        last_phase = edits[reference.resource, reference.name, reference.address][-1].phase
        rows.append(("rewritten", reference.id, reference.list_field, reference.address, last_phase))
    return {
        "reference-rules.txt": rules_text(),
        "reference-scope.txt": "".join("\t".join(map(str, row)) + "\n" for row in rows),
    }


def accepted_ids(change: Change) -> list[str]:
    """Return the IDs that the mapping accepts. A pool that stays includes its Services."""
    implied = (reference.id for reference in change.cluster.references.treated_as("accepted"))
    return list(dict.fromkeys((*change.cluster.mapping.allow_references, *implied)))


def references_page(change: Change, steps: dict[str, list[int]]) -> ReferencesPage:
    """Return the values for the page. `steps` are the step numbers of each phase."""
    references = change.cluster.references
    edits = _edits_by_address(change)
    rewritten = references.treated_as("rewritten")
    rows = []
    keeps_old_entries = False
    for reference in rewritten:
        own_edits = edits[reference.resource, reference.name, reference.address]
        keeps_old = all(edit.action == "add" for edit in own_edits)
        keeps_old_entries |= keeps_old
        after = f"{reference.address} and {reference.new}" if keeps_old else reference.new
        numbers = " and ".join(map(str, sorted({steps[edit.phase][0] for edit in own_edits if edit.phase in steps})))
        rows.append([_place(reference), _field(reference), escape_text(reference.address), escape_text(after), numbers])
    changed = [*rewritten, *references.treated_as("manual")]
    unchanged = [*references.treated_as("accepted"), *references.treated_as("information")]
    return ReferencesPage(
        tasks=_tasks(references.treated_as("manual"), steps, _service_addresses(change)),
        task_names=_first_names(reference.place for reference in references.treated_as("manual")),
        rewritten=escape_cells(rows),
        services=escape_cells(map(escape_text, (edit.name, edit.old, edit.new)) for edit in references.moved_services),
        service_names=_first_names(edit.name for edit in references.moved_services),
        owned=list(dict.fromkeys((_place(entry), escape_text(entry.owner)) for entry in changed if entry.owner)),
        installer_files=[code(path) for path in references.installer_files],
        installer_advice=escape_text(INSTALLER_FILE.advice),
        keeps_old_entries=keeps_old_entries,
        unchanged=escape_cells(
            [_place(entry), _field(entry), escape_text(entry.address), _why_unchanged(change, entry)]
            for entry in unchanged
            if entry.rule != INSTALLER_FILE
        ),
        unchecked=[escape_text(text) for text in references.unchecked],
    )


def _first_names(names: Iterable[str]) -> str:
    return escape_cell(join_names(list(dict.fromkeys(names)), MAX_NAMES_ON_FIRST_SHEET))


def _service_addresses(change: Change) -> list[Address]:
    """Return the old addresses of the LoadBalancer Services that move, unless they are also a node's."""
    addresses = {ip_address(edit.old) for edit in change.cluster.references.moved_services}
    return sorted(addresses - change.cluster.mapping.all_moves().keys(), key=int)


def _edits_by_address(change: Change) -> dict[tuple[str, str, str], list[Edit]]:
    edits = defaultdict(list)
    for edit in change.cluster.references.edits:
        edits[edit.resource, edit.name, edit.old].append(edit)
    return edits


def _tasks(references: list[Reference], steps: dict[str, list[int]], service_addresses: list[Address]) -> list[Task]:
    groups = defaultdict(list)
    for reference in references:
        groups[reference.id, reference.hosts, reference.address, reference.rule.advice].append(reference)
    tasks = []
    for group in groups.values():
        first = group[0]
        addresses = f"{first.address} becomes {first.new}" if first.new else first.address
        reason = f" No step rewrites it. {first.reason}" if first.reason else ""
        task = Task(
            title=f"{_place(first)}: {escape_text(addresses)}",
            fields=", ".join(map(_field, group)),
            step=steps.get(first.rule.deadline, [0])[0],
            is_due_first=first.rule.deadline == "preflight",
            follows_service=first.span.first in service_addresses,
            advice=escape_text(first.rule.advice + reason),
            commands=[verbatim(command) for command in first.commands],
            id=code(first.id),
        )
        tasks.append(task)
    return sorted(tasks, key=lambda task: task.step)


def _place(reference: Reference) -> str:
    return escape_text(reference.place) + (f" on {join_names(reference.hosts)}" if reference.hosts else "")


def _field(reference: Reference) -> str:
    if reference.resource == FILE:
        return f"line {escape_text(reference.field)}"
    return "its source" if reference.resource == MOUNT else code(reference.field)


def _why_unchanged(change: Change, reference: Reference) -> str:
    scope = change.reference_scope
    span = reference.span
    if reference.treatment == "accepted":
        return f"**Accepted in the mapping.** {escape_text(reference.reason)}"
    if not scope.moves_out_of(span):
        return "It is in the old subnet, but is no node. The new addresses must be able to reach it."
    if reference.rule.meaning == "filter":
        return "The list already matches the new addresses."
    if not span.is_single:
        return "The nodes leave this range. If it is an access list, add the new subnet."
    if span.first in scope.kept:
        return "A node still has this address afterwards."
    return "Check whether anything connects to this address."
