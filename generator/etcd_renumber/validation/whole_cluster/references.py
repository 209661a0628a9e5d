"""Reports the references to old addresses that `collect` has found."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.problem import Problem
from etcd_renumber.model.references import Reference
from etcd_renumber.planning.references import references_of
from etcd_renumber.planning.roles import control_plane_of
from etcd_renumber.validation.entries import format_list, host_facts_path, location_of
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey

# The IDs of what the search finds. The others are known only on the hosts.
SEARCH_IDS = ("object:", "file:", "mount:")


def check_references(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield what the user must do, what is rewritten, and what could not be searched."""
    mapping = survey.mapping
    references = references_of(survey.cluster)
    api_facts = host_facts_path(mapping, control_plane_of(survey.cluster)[0])

    for reference in {(entry.id, entry.address): entry for entry in references.treated_as("manual")}.values():
        place = host_facts_path(mapping, reference.hosts[0]) if reference.hosts else api_facts
        yield _manual_warning(reference, place)

    if rewritten := references.treated_as("rewritten"):
        fact = f"the runbook rewrites old addresses in {format_list(entry.place for entry in rewritten)}"
        hint = 'see "References" in RUNBOOK.md for the values before and after'
        yield Problem(fact, *location_of(mapping, "objects"), hint, "note", code="references-rewritten")

    if references.unchecked:
        fact = f"the search for references is incomplete: {format_list(references.unchecked)}"
        hint = "run collect again. preflight repeats the search, but nothing that it finds is rewritten"
        yield Problem(fact, api_facts, "", hint, "warning", code="references-not-checked")

    found_ids = {reference.id for reference in references.found}
    for index, accepted in enumerate(mapping.allow_references):
        if accepted.startswith(SEARCH_IDS) and accepted not in found_ids:
            yield Problem(
                f"the facts have no reference with the ID {accepted}",
                *location_of(mapping, f"allow_references.{index}"),
                "copy the ID from RUNBOOK.md, or remove it if the reference has been corrected",
                "warning",
                code="accepted-reference-unknown",
            )


def _manual_warning(reference: Reference, place: str) -> Problem:
    hosts = f" on {format_list(reference.hosts)}" if reference.hosts else ""
    fact = f"{reference.place}{hosts} contains {reference.address}, so `{reference.rule.deadline}` will stop"
    sentences = (
        reference.reason,
        reference.rule.advice,
        'The commands are under "References" in RUNBOOK.md.' if reference.commands else "",
        f"If it is harmless, add {reference.id} to `allow_references`",
    )
    return Problem(fact, place, "", " ".join(filter(None, sentences)), "warning", code="reference-needs-user")
