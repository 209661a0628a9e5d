"""The steps for a VIP that a DaemonSet announces. See templates/lib/endpoint/."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import KUBECTL, Command
from etcd_renumber.model.endpoint_drivers import ENDPOINT_DRIVERS, VIP_SETTINGS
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
    hosts="first control plane node",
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
    hosts="first control plane node",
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

ADD_ROUTE = Command("ip route replace local {new_api} dev lo metric 1")
REMOVE_ROUTE = (Command("ip route del local {new_api} dev lo metric 1"), *reset_connections("{new_api}"))


def _set_vip(address: str) -> tuple[Command, ...]:
    names = [name for driver in ENDPOINT_DRIVERS for name in driver.address_variables]
    return tuple(
        Command(f"{KUBECTL} set env daemonset/OBJECT --namespace=NAMESPACE {name}={address}") for name in names
    )


LEND = Phase(
    "lend-vip",
    template="recovery/lend_vip",
    hosts="first control plane node",
    needs_kubectl=True,
    description="If a DaemonSet announces the API's address, this host answers on the new one until `start-vip`.",
    rollback="`bash runbook.sh undo lend-vip`",
    commands=(ADD_ROUTE,),
    undo_commands=REMOVE_ROUTE,
    when=lambda topology: topology.mapping.api_address is not None and not topology.edits_vip_files,
)

START = Phase(
    "start-vip",
    template="recovery/start_vip",
    hosts="first control plane node",
    needs_kubectl=True,
    description="If a DaemonSet announces the API's address, it gets the new one, and its pods are replaced.",
    rollback="`bash runbook.sh undo start-vip`",
    commands=(ADD_ROUTE, *_set_vip("{new_api}"), DELETE_POD, *REMOVE_ROUTE),
    undo_commands=(ADD_ROUTE, *_set_vip("{old_api}")),
    when=LEND.when,
)
