"""The steps in which a node's addresses and gateway change, in a move of the whole cluster."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.model.topology import Topology
from etcd_renumber.phases import addresses
from etcd_renumber.phases.shared_commands import REMOVE_ROUTE, STOP_PROCESSES, stage_config
from etcd_renumber.plugins.registry import hook_commands


def _is_automatic(topology: Topology) -> bool:
    return topology.automates_network


def _is_manual(topology: Topology) -> bool:
    return not topology.automates_network


def _add_address(arguments: str) -> tuple[Command, ...]:
    return (Command(f"ip address add {arguments}"), Command(f"ip address add {arguments} broadcast +"))


def _write_files(version: str) -> tuple[Command, ...]:
    return (
        *stage_config(f"network_version {version} NETWORK_KIND"),
        Command("sync FILES"),
        Command("nmcli connection reload"),
    )


def _stop_timer(phase: str) -> tuple[Command, ...]:
    name = f"etcd-renumber-rollback-{phase}"
    return (
        Command(f"rm -f /run/{name}"),
        Command(f"rm -f /run/{name}.fired"),
        Command(f"systemctl stop {name}.timer"),
        Command(f"systemctl stop {name}.service"),
    )


def _arm_timer(phase: str) -> tuple[Command, ...]:
    name = f"etcd-renumber-rollback-{phase}"
    options = f"--quiet --unit={name} --on-active=NUMBER --timer-property=AccuracySec=1s"
    return (
        *_stop_timer(phase),
        Command(f"cp {{state}}/{phase}.rollback /run/{name}"),
        Command(f"systemd-run {options} /bin/sh -c ROLLBACK_SCRIPT"),
    )


def _forget_rollback(phase: str) -> tuple[Command, ...]:
    return (*_stop_timer(phase), Command(f"rm -f {{state}}/{phase}.rollback"))


PROMOTE_SECONDARIES = Command("sysctl -qw net.ipv4.conf.all.promote_secondaries=1")
REPLACE_ROUTE = Command("ip IP_VERSION route replace STATIC_ROUTE")
LOAD_PROFILES = (Command("netplan generate"), Command("nmcli connection reload"))

REFRESH_FILES = _write_files("NETWORK_VERSION")

# The commands that `release`, its undo and `finish` run for `host_network: auto`.
CONFIRM_REMOVAL = (*_stop_timer("remove-address"), *_write_files("new-only"))
UNDO_RELEASE = _write_files("new-gateway")
RELOAD_MANAGER = (
    *LOAD_PROFILES,
    Command("busctl call org.freedesktop.NetworkManager REAPPLY"),
    Command("install -D -m 0644 {state}/keep-configuration.conf DROP_INS"),
    Command("systemctl restart systemd-networkd"),
    Command("rm -f DROP_INS"),
)

ADD_ADDRESS = Phase(
    "add-address",
    template="node/add_address",
    hosts="nodes that gain an address",
    description="Adds {new} beside {old}, now and in the network configuration for the next boot.",
    rollback="`bash runbook.sh undo add-address`",
    commands=(PROMOTE_SECONDARIES, *_add_address("{new_cidr} dev {new_interface}"), *_write_files("both")),
    undo_commands=(
        *_forget_rollback("gateway"),
        *_write_files("original"),
        REMOVE_ROUTE,
        PROMOTE_SECONDARIES,
        REPLACE_ROUTE,
        Command("ip address del {new_cidr} dev {new_interface}"),
        Command("ip route prepend SUBNET dev {new_interface} proto static src {old}"),
        Command("ss -Kt state established src {at_new}"),
        *STOP_PROCESSES,
        *hook_commands("announce"),
        *RELOAD_MANAGER,
    ),
    when=_is_automatic,
)

GATEWAY = Phase(
    "gateway",
    template="node/gateway",
    hosts="nodes with a new gateway",
    description="Switches the default route to {new_gateway}. A timer reverts that unless the next step confirms it.",
    rollback="`bash runbook.sh undo gateway`",
    confirmed_by="confirm-gateway",
    commands=(*_arm_timer("gateway"), REPLACE_ROUTE, *LOAD_PROFILES, Command("reapply_profile_as new-gateway")),
    undo_commands=(*_write_files("both"), REPLACE_ROUTE, *_forget_rollback("gateway"), *RELOAD_MANAGER),
    when=_is_automatic,
)

CONFIRM_GATEWAY = Phase(
    "confirm-gateway",
    template="node/confirm_gateway",
    hosts="nodes with a new gateway",
    description="Run this in a new ssh session. It stops the timer, and saves the new gateway for the next boot.",
    rollback="`bash runbook.sh undo confirm-gateway`",
    commands=(*_stop_timer("gateway"), *_write_files("new-gateway")),
    undo_commands=_write_files("both"),
    when=_is_automatic,
)

REMOVE_ADDRESS = Phase(
    "remove-address",
    template="node/remove_address",
    hosts="nodes that lose an address",
    description="Removes {old}. A timer adds it again unless the next step confirms the removal.",
    rollback="`bash runbook.sh undo remove-address`",
    confirmed_by="release",
    commands=(
        *_arm_timer("remove-address"),
        PROMOTE_SECONDARIES,
        REPLACE_ROUTE,
        Command("ip address del {old_cidr} dev {old_interface}"),
        Command("ip route prepend SUBNET dev {new_interface} proto static src {new}"),
        *LOAD_PROFILES,
        Command("reapply_profile_as new-only"),
    ),
    undo_commands=(
        *_add_address("{old_cidr} dev {old_interface}"),
        REPLACE_ROUTE,
        *_write_files("new-gateway"),
        *_forget_rollback("remove-address"),
        *RELOAD_MANAGER,
    ),
    when=_is_automatic,
)

ADD_BY_HAND = replace(
    addresses.ADD, hosts="nodes that gain an address", rollback="`ip address del {new_cidr}`", when=_is_manual
)

REMOVE_BY_HAND = replace(
    addresses.REMOVE,
    hosts="nodes that lose an address",
    summary="if `bash runbook.sh verify check-references` exits with status 0, remove {old}",
    command="bash runbook.sh verify check-references && ip address del {old_cidr}",
    when=_is_manual,
)
