"""The phases of `objects: all`, which rewrite the references in the users' API objects."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase

PATCH = Command("patch_object {object_patch}")


def _phase(name: str, description: str) -> Phase:
    return Phase(
        name,
        template="parts/edit_objects",
        hosts="first member",
        needs_kubectl=True,
        description=description,
        rollback=f"`bash runbook.sh undo {name}`",
        commands=(PATCH,),
        undo_commands=(PATCH,),
        when=lambda topology: name in topology.phases_with_edits,
    )


WIDEN = _phase("widen-objects", "Adds the new addresses to policies, Services and address pools. The old ones stay.")
SWITCH = _phase("switch-objects", "Points Endpoints and CoreDNS's configuration to the new addresses.")
NARROW = _phase(
    "narrow-objects",
    "Gives LoadBalancer Services their new addresses, and removes the old ones from policies, Services and pools.",
)
