"""The phases that get a recovery past admission webhooks that are down."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import KUBECTL, Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.cluster import REPLACE_CONFIGMAPS


def _set_failure_policy(policy: str) -> Command:
    return Command(
        KUBECTL + " patch WEBHOOK_CONFIGURATION --type=json --patch=["
        '{"op":"test","path":"WEBHOOK_PATH/name","value":"OBJECT"},'
        '{"op":"replace","path":"WEBHOOK_PATH/failurePolicy","value":"' + policy + '"},'
        '{"op":"replace","path":"WEBHOOK_PATH/timeoutSeconds","value":NUMBER}]'
    )


RELAX = Phase(
    "relax-webhooks",
    template="recovery/relax_webhooks",
    hosts="first control plane node",
    needs_kubectl=True,
    description=(
        "Tests the writes without which the pod network cannot return. If an admission webhook is down and blocks "
        "one, it stops. Only with your confirmation does it set that webhook's failurePolicy to Ignore."
    ),
    rollback="`bash runbook.sh undo relax-webhooks`",
    commands=(_set_failure_policy("Ignore"),),
    undo_commands=(_set_failure_policy("Fail"),),
)

RESTORE = Phase(
    "restore-webhooks",
    template="recovery/restore_webhooks",
    hosts="first control plane node",
    needs_kubectl=True,
    description="Updates the ConfigMaps that had to wait for a webhook, and restores each webhook that was relaxed.",
    rollback="`bash runbook.sh undo restore-webhooks`",
    commands=(*REPLACE_CONFIGMAPS, *RELAX.commands, *RELAX.undo_commands),
    undo_commands=RELAX.undo_commands,
)
