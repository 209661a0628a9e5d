"""The steps in which the API's load balancers and its VIP follow a move of the whole cluster."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.shared_commands import ORIGINAL, STAGED, stage_config

VIP_SETTINGS = "NUMBER VIP_PREFIX {old_interface} {new_interface}"
KUBE_VIP_MANIFEST = "/etc/kubernetes/manifests/FILE"
STAGED_KUBE_VIP_MANIFEST = "/etc/kubernetes/manifests/.FILE.etcd-renumber"

INSTALL_AND_RELOAD = (
    # A file that a static pod has mounted is overwritten in place.
    Command(f"cp {STAGED} DIR/FILE"),
    Command("sync DIR/FILE"),
    Command("systemctl reload SERVICE"),
    Command("kill -HUP NUMBER"),
    Command("kill -USR2 NUMBER"),
)


def _change_to(stage: str) -> tuple[Command, ...]:
    """Return the commands that take the endpoint's files to a stage. See templates/lib/endpoint/stages.sh."""
    editors = [f"balancer_config {stage} {kind}" for kind in ("haproxy", "nginx")]
    editors.append(f"keepalived_config {stage} {VIP_SETTINGS}")
    manifests = [f"kube_vip_manifest {role} {VIP_SETTINGS}" for role in ("second", "services")]
    return (
        *stage_config(*(["cat"] if stage == "reviewed" else editors)),
        *(Command(f"{editor} {ORIGINAL} >{STAGED_KUBE_VIP_MANIFEST}") for editor in (*manifests, "cat")),
        Command(f"rm {KUBE_VIP_MANIFEST}"),
        *INSTALL_AND_RELOAD,
    )


def _remove_vip(address: str) -> tuple[Command, ...]:
    return (
        Command("sysctl -qw net.ipv4.conf.all.promote_secondaries=1"),
        Command(f"ss -Kt state established src {address}"),
        Command(f"ss -Kt state established src [{address}]"),
    )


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
    hosts="first member",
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
    description=(
        "Makes keepalived send from {new} for each VIP that stays. With unicast, such a VIP fails over if it is here."
    ),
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
    commands=(*_change_to("closed"), *_remove_vip("{old_api}")),
    undo_commands=_change_to("switched"),
)
