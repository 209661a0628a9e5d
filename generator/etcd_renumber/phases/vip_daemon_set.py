"""The steps for a VIP that a DaemonSet announces. See templates/lib/endpoint/."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import KUBECTL, Command
from etcd_renumber.model.endpoint_drivers import VIP_SETTINGS
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.endpoint import reset_connections

DELETE = Command("admin_api DELETE /apis/apps/v1/namespaces/NAMESPACE/daemonsets/OBJECT")
# Only with the update strategy OnDelete.
DELETE_POD = Command("admin_api DELETE /api/v1/namespaces/NAMESPACE/pods/OBJECT")


def _submit(verb: str, version: str) -> Command:
    return Command(f"{KUBECTL} {verb} --validate=false --filename={{state}}/vip-{version}.yaml")


OPEN = Phase(
    "open-vip",
    template="node/open_vip",
    hosts="first member",
    needs_kubectl=True,
    description="Creates a copy of the VIP's DaemonSet, with the new VIP. The copy stays after the change.",
    rollback="`bash runbook.sh undo open-vip`",
    commands=(
        Command(f"print_copy_of_vip_daemon_set NAMESPACE/OBJECT {VIP_SETTINGS} >{{state}}/vip-copy.yaml"),
        _submit("create", "copy"),
        DELETE_POD,
    ),
    undo_commands=(DELETE, *reset_connections("{new_api}")),
    when=lambda topology: topology.moves_vip_daemon_set,
)

CLOSE = Phase(
    "close-vip",
    template="node/close_vip",
    hosts="first member",
    needs_kubectl=True,
    description=(
        "Deletes the old VIP's DaemonSet. If that also serves Services, it stays, without the API's VIP. "
        "Clients of the old VIP are cut off."
    ),
    rollback="`bash runbook.sh undo close-vip`",
    commands=(
        DELETE,
        Command("print_daemon_set_without_vip >{state}/vip-services.yaml"),
        _submit("replace", "services"),
        DELETE_POD,
        *reset_connections("{old_api}"),
    ),
    undo_commands=(_submit("create", "original"), _submit("replace", "original"), DELETE_POD),
    when=OPEN.when,
)
