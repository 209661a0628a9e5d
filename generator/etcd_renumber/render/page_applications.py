"""The applications that a move of the whole cluster interrupts, by name, for RUNBOOK.md."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from etcd_renumber.model.change import Change
from etcd_renumber.model.references import Reference, References
from etcd_renumber.render.markdown import escape_cell, escape_text, join_names

MAX_NAMES = 10  # in one cell. "References" has them all.


@dataclass(frozen=True)
class ShownVolume:
    """A PersistentVolume that must be created again."""

    name: str
    claim: str  # empty if the facts do not show who uses the volume
    users: str


@dataclass(frozen=True)
class Applications:
    """The values of pages/runbook/whole_cluster/applications.md.j2. Each text is a list of names for a table's cell."""

    volumes: list[ShownVolume]
    edited_workloads: str
    other_edits: str
    endpoints: str
    external_ips: str
    load_balancers: str


def affected_applications(references: References) -> Applications:
    """Return the objects with an old address, grouped by what happens to their users."""
    manual = references.treated_as("manual")
    rewritten = references.treated_as("rewritten")
    return Applications(
        volumes=_volumes(references),
        edited_workloads=_places(entry for entry in manual if entry.rule_name == "workload"),
        other_edits=_places(entry for entry in manual if entry.rule_name not in ("volume", "workload")),
        endpoints=_places(entry for entry in rewritten if entry.rule_name == "endpoint"),
        external_ips=_places(entry for entry in rewritten if entry.rule_name == "external-ip"),
        load_balancers=_names(f"Service {edit.name}" for edit in references.moved_services),
    )


def old_address_filter(change: Change) -> str:
    """Return a grep command that selects lines with an old address, or with one of its neighbours."""
    prefixes = {str(address).rstrip("0123456789abcdef") for address in change.reference_scope.moves}
    return "grep -iF " + " ".join(f"-e {prefix}" for prefix in sorted(prefixes))


def _volumes(references: References) -> list[ShownVolume]:
    names = dict.fromkeys(entry.name for entry in references.treated_as("manual") if entry.rule_name == "volume")
    claims = {volume.name: escape_cell(escape_text(volume.claim)) for volume in references.volumes}
    users = {volume.name: _names(volume.users) for volume in references.volumes}
    return [ShownVolume(_names([name]), claims.get(name, ""), users.get(name, "")) for name in names]


def _places(references: Iterable[Reference]) -> str:
    return _names(reference.place for reference in references)


def _names(names: Iterable[str]) -> str:
    return escape_cell(join_names(list(dict.fromkeys(names)), MAX_NAMES))
