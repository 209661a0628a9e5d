"""The steps in which the API's load balancers and its VIP follow a move of the whole cluster."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.endpoint_drivers import ENDPOINT_DRIVERS
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.shared_commands import ORIGINAL, STAGED, stage_config

MANIFEST = "/etc/kubernetes/manifests/FILE"
STAGED_MANIFEST = "/etc/kubernetes/manifests/.FILE.etcd-renumber"

RELOAD = (
    Command("with_entries_of /etc/hosts FILE /proc/NUMBER/root/etc/hosts >{state}/container-hosts"),
    Command("cp {state}/container-hosts /proc/NUMBER/root/etc/hosts"),
    Command("systemctl reload SERVICE"),
    Command("kill -HUP NUMBER"),
    Command("kill -USR2 NUMBER"),
)
# A file that a container has mounted is overwritten in place.
INSTALL_AND_RELOAD = (Command(f"cp {STAGED} DIR/FILE"), Command("sync DIR/FILE"), *RELOAD)
FLUSH_BALANCERS = tuple(Command(pattern) for driver in ENDPOINT_DRIVERS for pattern in driver.flush_commands)

# For `move`. See templates/lib/endpoint/handover.sh.
HAND_OVER_VIPS = tuple(
    Command(pattern, when=lambda topology: bool(topology.handover_drivers))
    for pattern in (
        "ip address replace ADDRESS dev lo valid_lft NUMBER preferred_lft 0",
        "ss -Kt state established src ADDRESS",
        "ss -Kt state established src [ADDRESS]",
        "ip address del ADDRESS/NUMBER dev lo",
    )
)


def _change_to(stage: str) -> tuple[Command, ...]:
    """Return the commands that take the endpoint's files to a stage. See templates/lib/endpoint/stages.sh."""
    editors: list[str] = []
    manifests: list[str] = []
    for driver in ENDPOINT_DRIVERS:
        patterns = manifests if driver.is_manifest else editors
        patterns.extend(editor.replace("STAGE", stage) for editor in driver.editors)
    return (
        *stage_config(*(["cat"] if stage == "reviewed" else editors)),
        *(Command(f"{editor} {ORIGINAL} >{STAGED_MANIFEST}") for editor in (*manifests, "cat")),
        Command(f"rm {MANIFEST}"),
        *INSTALL_AND_RELOAD,
        *FLUSH_BALANCERS,
    )


def _remove_vip(address: str) -> tuple[Command, ...]:
    return (Command("sysctl -qw net.ipv4.conf.all.promote_secondaries=1"), *reset_connections(address))


def reset_connections(vip: str) -> tuple[Command, ...]:
    """Return the commands of `reset_vip_connections`, for IPv4 and IPv6."""
    return (Command(f"ss -Kt state established src {vip}"), Command(f"ss -Kt state established src [{vip}]"))


OPEN = Phase(
    "open-endpoint",
    template="node/open_endpoint",
    hosts="nodes with a load balancer or VIP",
    description="Adds the new addresses to the configuration of {endpoint_programs}.{new_vip}",
    rollback="`bash runbook.sh undo open-endpoint`",
    commands=_change_to("opened"),
    undo_commands=(*_change_to("reviewed"), *_remove_vip("{new_api}"), Command("ss -Kt state established dst BACKEND")),
)

CHECK_BALANCERS = Phase(
    "check-balancers",
    template="node/check_balancers",
    hosts="first control plane node",
    manual=True,
    has_instructions=True,
    description=(
        "Add the new addresses to the API's external load balancer, beside the old ones. "
        "If the API has a DNS name, replace its old addresses."
    ),
    rollback="Put the old addresses back, and remove the new ones.",
    when=lambda topology: topology.external_endpoint,
)

SWITCH_VRRP = Phase(
    "switch-vrrp",
    template="node/switch_vrrp",
    hosts="nodes whose VRRP source moves",
    description=("Sends VRRP from {new} for each VIP that stays. With unicast, such a VIP fails over if it is here."),
    rollback="`bash runbook.sh undo switch-vrrp`",
    commands=_change_to("switched"),
    undo_commands=_change_to("opened"),
)

CLOSE = Phase(
    "close-endpoint",
    template="node/close_endpoint",
    hosts="nodes with a load balancer or VIP",
    description="Removes the old addresses from the configuration of {endpoint_programs}.{old_vip}",
    rollback="`bash runbook.sh undo close-endpoint`",
    commands=(*_change_to("closed"), *_remove_vip("{old_api}"), Command("ss -Kt state established dst BACKEND")),
    undo_commands=_change_to("switched"),
)
