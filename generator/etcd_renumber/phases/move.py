"""The phases in which a member restarts on its new address."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.model.topology import Topology
from etcd_renumber.phases.shared_commands import (
    ADD_ROUTES,
    REMOVE_ROUTE,
    REWRITE_ADDRESS,
    STAGE_HOST_ENTRIES,
    UNMASK_MANIFEST,
    UNSTAGE_HOST_ENTRIES,
    stage_and_install,
)


def _stops_static_pods(topology: Topology) -> bool:
    return topology.has_kubelet and (topology.roles.control_plane or not topology.etcd_service)


STOP = (
    Command(
        "ETCDCTL member update HEX --peer-urls=https://{at_new}:{peer_port}",
        required=True,
        when=lambda topology: topology.roles.member,
    ),
    Command("systemctl stop kubelet", required=True, when=lambda topology: topology.has_kubelet),
    Command("kill -TERM PIDS", required=True, when=_stops_static_pods),
    Command("systemctl stop {unit}", required=True, when=lambda topology: topology.etcd_service),
)
START = (
    *stage_and_install(*REWRITE_ADDRESS, required=True),
    Command("systemctl daemon-reload"),
    Command("systemctl start --no-block {unit}", required=True, when=lambda topology: topology.etcd_service),
    Command("systemctl start kubelet", required=True, when=lambda topology: topology.has_kubelet),
)
OPTIONAL_COMMANDS = (
    *ADD_ROUTES,
    REMOVE_ROUTE,
    Command("sysctl -qw net.ipv4.conf.all.promote_secondaries=1"),
    Command("systemctl restart kubelet", when=lambda topology: topology.has_kubelet),
    Command("kill -KILL PIDS", when=lambda topology: topology.has_kubelet),
    Command("systemctl reset-failed {unit}", when=lambda topology: topology.etcd_service),
    Command("bash FOLDER/reconnect.sh again"),
    # The phase rolls itself back if another member fails.
    Command("ETCDCTL member update HEX --peer-urls=https://{at_old}:{peer_port}"),
)


def _optional(commands: tuple[Command, ...]) -> tuple[Command, ...]:
    return tuple(replace(command, required=False) for command in commands)


MOVE = Phase(
    "move",
    template="member/move",
    hosts="moving members",
    description="Restarts {services} on {new}. On this host, the outage normally lasts less than 30 s.",
    rollback="`bash runbook.sh undo move`",
    commands=(*STOP, *START, *OPTIONAL_COMMANDS, *STAGE_HOST_ENTRIES, UNMASK_MANIFEST),
    undo_commands=(*STOP, *START, *OPTIONAL_COMMANDS, *UNSTAGE_HOST_ENTRIES),
    undo_swaps_addresses=True,
    when=lambda topology: not topology.one_address_at_a_time,
)

# If a host cannot have both addresses, the move has two halves, and the address changes between them.
LEAVE = replace(
    MOVE,
    name="leave",
    template="member/leave",
    description="Registers {new} and stops {services}. The outage lasts until the next two steps have run.",
    rollback="`bash runbook.sh undo leave`",
    commands=(*STOP, *_optional(START), *OPTIONAL_COMMANDS, *STAGE_HOST_ENTRIES),
    when=lambda topology: topology.one_address_at_a_time,
)

MOVE_AFTER_LEAVE = replace(
    MOVE,
    description="Starts {services} on {new}.",
    commands=(*_optional(STOP), *START, *OPTIONAL_COMMANDS, *STAGE_HOST_ENTRIES),
    when=LEAVE.when,
)
