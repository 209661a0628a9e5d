"""The steps in which a host's addresses change."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.method import Action
from etcd_renumber.model.topology import always

ADD = Action(
    "add",
    hosts="members that gain an address",
    summary="add {new}; keep {old}",
    command="ip address add {new_cidr}",
    description="Add {new} beside {old}. Also write it into the network configuration, without applying that.",
    rollback="`ip address del {new_cidr}`{after_rollback}",
    when=lambda topology: not topology.one_address_at_a_time,
)

REMOVE = Action(
    "remove",
    hosts="members that lose an address",
    summary="if `bash runbook.sh verify move` exits with status 0, remove {old}",
    command="bash runbook.sh verify move && ip address del {old_cidr}",
    description=(
        "Remove {old}. Your ssh session must not use it. "
        "In the network configuration, leave only the new address and the new gateway."
    ),
    rollback="`ip address add {old_cidr}`",
    when=lambda topology: not topology.one_address_at_a_time,
)

REPLACE = Action(
    "replace",
    hosts="moving members",
    summary="change the address from {old} to {new}",
    command="ip address del {old_cidr}; ip address add {new_cidr}; ip route replace default via GATEWAY",
    description=(
        "Replace {old} with {new}, also in the network configuration. This deletes the routes that need {old}, "
        "so set the default route again. Use the host's console, because an ssh session to {old} is cut."
    ),
    rollback="Change the address back.",
    when=lambda topology: topology.one_address_at_a_time,
)

REPLACE_WHILE_STOPPED = replace(REPLACE, when=always)
