"""A cut-over: `addresses: replace` for a whole cluster. It begins like a move, and ends like a recovery."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.methods.recover import repair_stage
from etcd_renumber.methods.rolling import ROLLING
from etcd_renumber.model.method import InBatches, Stage
from etcd_renumber.phases import cutover, name_servers, nodes, objects, recovery, webhooks
from etcd_renumber.phases.narrow import NARROW


def describe_availability(size: int) -> str:
    """Describe what is available during the change."""
    return "This is a cut-over. The nodes that move are down from their shutdown until their `switch` has run."


CUTOVER = replace(
    ROLLING,
    order=(
        Stage("prepare", "Check the cluster and make backups", state="Kubernetes still uses the old addresses."),
        InBatches((cutover.PREFLIGHT,)),
        nodes.PREPARE,
        objects.WIDEN,
        Stage(
            "hold", "Check that the nodes are ready for the shutdown", state="Kubernetes still uses the old addresses."
        ),
        InBatches((cutover.CHECK_READY,)),
        Stage(
            "replace",
            "Boot the nodes in the new network",
            state="A node that reboots may come up with its new address.",
            question="Configure the next boot, and begin the outage?",
        ),
        InBatches((cutover.NEXT_BOOT, cutover.CHECK_NEXT_BOOT)),
        InBatches((cutover.REPLACE,)),
        *repair_stage(cutover.REPAIR, objects.ADVANCE),
        webhooks.RESTORE,
        objects.NARROW,
        objects.SWITCH,
        InBatches((name_servers.CHECK_IN_RECOVERY,)),
        name_servers.RESTART_DNS_IN_RECOVERY,
        Stage("verify", "Clean up and check the cluster", state="Kubernetes has started on the new addresses."),
        InBatches((cutover.CHECK_REFERENCES,)),
        InBatches((recovery.FINISH,)),
        NARROW,
        nodes.VERIFY_CLUSTER,
    ),
    describe_availability=describe_availability,
    health_checked_phases=(),
    keeps_quorum=False,
    allows_both_addresses=False,
    last_change="",
    page="cutover",
)
