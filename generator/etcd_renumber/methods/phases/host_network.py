"""The steps in which a node's addresses and gateway change, in a move of the whole cluster."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.methods.method import Phase
from etcd_renumber.methods.phases import addresses
from etcd_renumber.methods.topology import Topology


def _is_automatic(topology: Topology) -> bool:
    return topology.automates_network


def _is_manual(topology: Topology) -> bool:
    return not topology.automates_network


ADD_ADDRESS = Phase(
    "add-address",
    template="node/add_address",
    hosts="nodes that gain an address",
    description="Adds {new} beside {old}, now and in the network configuration for the next boot.",
    rollback="`bash runbook.sh undo add-address`",
    when=_is_automatic,
)

GATEWAY = Phase(
    "gateway",
    template="node/gateway",
    hosts="nodes with a new gateway",
    description="Switches the default route to {new_gateway}. A timer reverts that unless the next step confirms it.",
    rollback="`bash runbook.sh undo gateway`",
    when=_is_automatic,
)

CONFIRM_GATEWAY = Phase(
    "confirm-gateway",
    template="node/confirm_gateway",
    hosts="nodes with a new gateway",
    description="Run this in a new ssh session. It stops the timer, and saves the new gateway for the next boot.",
    when=_is_automatic,
)

REMOVE_ADDRESS = Phase(
    "remove-address",
    template="node/remove_address",
    hosts="nodes that lose an address",
    description="Removes {old}. A timer adds it again unless the next step confirms the removal.",
    rollback="`bash runbook.sh undo remove-address`",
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
