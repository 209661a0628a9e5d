"""The steps that only a cut-over has, and those in which it differs from a move or a recovery."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Action, Phase
from etcd_renumber.phases import name_servers, nodes, recovery

PREFLIGHT = replace(
    nodes.PREFLIGHT,
    template="cutover/preflight",
    rollback="`bash runbook.sh undo preflight`, which checks that the node works",
    undo_commands=(Command("mv {originals} {originals}.NUMBER"),),
)

CHECK_READY = Phase(
    "check-ready",
    template="cutover/check_ready",
    hosts="all nodes",
    description="Checks that the node is still as reviewed, and compares the cluster with its baseline. Changes nothing.",
    rollback="`bash runbook.sh undo check-ready`, which gives host-network pods the old address again",
    undo_commands=(Command("systemctl restart kubelet"), *recovery.RECOVER_PODS),
)

NEXT_BOOT = Phase(
    "next-boot",
    template="cutover/next_boot",
    hosts="nodes that lose an address",
    description="Writes the new network configuration for the next boot. The running node keeps {old}.",
    rollback="`bash runbook.sh undo next-boot`",
    commands=name_servers.WRITE_FILES,
    undo_commands=name_servers.WRITE_FILES,
    when=lambda topology: topology.automates_network,
)

CHECK_NEXT_BOOT = Phase(
    "check-next-boot",
    template="cutover/check_next_boot",
    hosts="nodes that lose an address",
    manual=True,
    has_instructions=True,
    description="Configure {new}, its gateway and its name servers for the next boot. Do not apply them.",
    rollback="Configure {old}, its gateway and its name servers for the next boot.",
    when=lambda topology: not topology.automates_network and not topology.mapping.address_command,
)

REPLACE = Action(
    "replace",
    hosts="nodes that lose an address",
    summary="shut down, connect to the new network, and boot with {new}",
    command="systemctl poweroff",
    description="**The outage begins.** Shut all these nodes down, connect them to the new network, and boot them.",
    rollback="**First roll back the network configuration on all nodes.** Then boot them in the old network.",
)

# `prepare` has usually made the backup.
REPAIR = replace(
    recovery.REPAIR, commands=tuple(replace(command, required=False) for command in recovery.REPAIR.commands)
)

CHECK_REFERENCES = replace(nodes.CHECK_REFERENCES, template="cutover/check_references")
