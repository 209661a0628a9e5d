"""What `etcd-renumber recover` prints about the references in the applications' objects and on the nodes."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcd_renumber.cli.terminal import (
    escape_unprintable,
    format_names,
    format_paragraph,
    format_table,
    print_problems,
    print_text,
)
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.reference_rules import INSTALLER_FILE
from etcd_renumber.model.references import Reference, References
from etcd_renumber.recovery.applications import Assessment
from etcd_renumber.recovery.history import OPTION


def format_rewrites(change: Change) -> str:
    """Return each value before and after the change, and the assumptions behind them."""
    references = change.cluster.references
    rewritten = references.treated_as("rewritten")
    removed = {(edit.resource, edit.name, edit.old) for edit in references.edits if edit.action != "add"}
    rows = [("OBJECT", "BEFORE", "AFTER", "ID")]
    for entry in rewritten:
        is_removed = (entry.resource, entry.name, entry.address) in removed
        rows.append((entry.place, entry.address, entry.new if is_removed else f"that and {entry.new}", entry.id))
    lines = ["", "These objects have an old address, and can be rewritten:", ""]
    lines += [format_table(list(dict.fromkeys(rows))), ""]
    for network in change.cluster.mapping.networks:
        lines.append(f"This assumes that {network.old} has become {network.new}. If not, add {OPTION} OLD=NEW.")
    if references.moved_services:
        lines.append("The pools' new ranges must be free. Update the DNS records of the LoadBalancer Services.")
    if owned := list(dict.fromkeys(f"{entry.place} ({entry.owner})" for entry in rewritten if entry.owner)):
        lines.append(f"Make the same edit in the source of {format_names(owned)}.")
    lines.append("To leave an object as it is, add --allow-reference ID.")
    return "\n".join(lines)


def print_open_references(assessment: Assessment) -> None:
    """Print everything that must be fixed or accepted, each with its ID and its remedy."""
    reason = "This command can rewrite it, if you agree and no step fails."
    references = [*(replace(entry, reason=reason) for entry in assessment.rewritable), *assessment.manual]
    for reference in {(entry.id, entry.address, entry.hosts): entry for entry in references}.values():
        print_text("\n".join(map(escape_unprintable, _task_lines(reference))))
    if references:
        print_text("")
    problems = assessment.faults | assessment.gaps
    print_problems([replace(problem, fact=f"{problem.fact} (ID {name})") for name, problem in problems.items()])


def _task_lines(reference: Reference) -> Iterator[str]:
    hosts = f" on {format_names(reference.hosts)}" if reference.hosts else ""
    yield ""
    yield f"{reference.place}{hosts} contains {reference.address}"
    yield f"  ID: {reference.id}"
    if reference.is_object:
        yield f"  Field: {reference.field}"
    if reference.new:
        yield f"  New value: {reference.new}"
    if reference.reason:
        yield f"  {reference.reason}"
    if reference.owner:
        yield f"  It is managed by {reference.owner}, which may write the old value again."
    yield f"  {reference.rule.advice}"
    yield from (f"    {command}" for command in reference.commands)


def open_references_error(assessment: Assessment) -> Problem:
    """Return the error that follows that list."""
    message = f"these references remain, or were not checked: {format_names(assessment.open_ids)}"
    hint = "change each one as described above, or accept it with --allow-reference ID. Then run this command again"
    return Problem(message, hint=hint, code="reference-needs-user")


def reference_warnings(assessment: Assessment) -> Iterator[Problem]:
    """Yield the warnings for the references that do not fail a recovery."""
    if assessment.accepted:
        message = f"accepted by the operator: {format_names(assessment.accepted)}"
        yield Problem(message, severity="warning", code="reference-allowed")
    if paths := References(tuple(assessment.doubtful)).installer_files:
        message = f"old addresses remain in {format_names(paths)}"
        yield Problem(message, hint=INSTALLER_FILE.advice, severity="warning", code="installer-file-has-old-address")
    hint = (
        "check that each address still leads to the right machine. If it was that of a node, or the nodes have left "
        f"its subnet, add {OPTION} OLD=NEW"
    )
    places: dict[str, dict[str, None]] = {}
    for entry in assessment.doubtful:
        if entry.rule != INSTALLER_FILE:
            places.setdefault(entry.address, {})[entry.place] = None
    for address, names in places.items():
        message = f"{address} may be out of date in {format_names(list(names))}"
        yield Problem(message, hint=hint, severity="warning", code="reference-may-be-old")


def format_search_scope(assessment: Assessment) -> str:
    """Return what a search without a finding has shown."""
    history = assessment.history
    former = [*(str(network.old) for network in history.networks), *map(str, history.moves)]
    if not former:
        return format_paragraph(
            "No former address is known, so the applications were not checked for one. "
            f"If an address has changed, add {OPTION} OLD=NEW."
        )
    return format_paragraph(
        f"Apart from any warnings, the search found nothing to change for {format_names(former)}. "
        "It does not read Secrets or the data in volumes."
    )
