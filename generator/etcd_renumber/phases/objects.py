"""The phases of `objects: all`, which rewrite the references in the users' API objects."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.name_servers import LOAD_COREFILE
from etcd_renumber.plugins.registry import commands_of_any_plugin

PATCH = Command("patch_object {object_patch}")


def _phase(name: str, description: str, *more_commands: Command) -> Phase:
    return Phase(
        name,
        template="parts/edit_objects",
        hosts="first control plane node",
        needs_kubectl=True,
        description=description,
        rollback=f"`bash runbook.sh undo {name}`",
        commands=(PATCH, *more_commands),
        undo_commands=(PATCH, *more_commands),
        when=lambda topology: name in topology.phases_with_edits,
    )


WIDEN = _phase("widen-objects", "Adds the new addresses to policies, Services and address pools. The old ones stay.")
SWITCH = _phase(
    "switch-objects",
    "Points Endpoints to the new addresses, if their servers answer there. "
    "If it edits CoreDNS or the network plugin, it also replaces their pods.",
    *LOAD_COREFILE,
    *commands_of_any_plugin("end_edits"),
)
ADVANCE = replace(
    _phase(
        "advance-objects",
        "Points Endpoints to the new addresses, and requests those of LoadBalancer Services, before the pods start. "
        "It leaves to the later steps what it cannot do at once.",
    ),
    template="cutover/advance_objects",
    when=lambda topology: topology.has_early_edits,
)
NARROW = _phase(
    "narrow-objects",
    "Gives LoadBalancer Services their new addresses, and removes the old ones from policies, Services and pools.",
)
