"""The sensitive actions of a change. They follow from the commands that its phases declare for `report`."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator

from etcd_renumber.model.change import Change
from etcd_renumber.model.method import Phase

# What the pattern of such a command contains. pages/runbook/sensitive_actions.md.j2 has the text for each name.
SENSITIVE_COMMANDS = {
    "sign": r"^openssl ca ",
    "approve": r" certificate approve ",
    "snapshot": r" snapshot save ",
    "copy_data": r"/etcd-data$",
    "replace_data": r" snapshot restore ",
    "update_member": r" member update ",
    "delete_api_lease": r" /registry/masterleases/",
    "delete_leader_lease": r" /registry/leases/",
    "patch_endpoints": r"/endpointslices/kubernetes ",
    "write_objects": r"^admin_api |^patch_object |^kubectl .* (create|patch|replace|rollout restart|set env) ",
    "relax_webhook": r" patch WEBHOOK_CONFIGURATION ",
    "replace_pods": r" DELETE \S+/pods/| rollout restart | set env ",
    "delete_daemon_set": r" DELETE \S+/daemonsets/",
    "kill": r"^kill -KILL ",
    "reset_connections": r"^ss -K",
    "add_nat_rules": r"^nft insert rule |/reconnect\.sh on ",
    "promote_secondaries": r"^sysctl .*\.promote_secondaries=1",
    "reload_network": r"^systemctl restart systemd-networkd",
}


def sensitive_actions(change: Change) -> dict[str, list[str]]:
    """Return the phases of this plan that may perform each action, in order. Other actions are left out."""
    phases = defaultdict(list)
    for phase, pattern in dict.fromkeys(_allowed_commands(change)):
        for action, expression in SENSITIVE_COMMANDS.items():
            if re.search(expression, pattern):
                phases[action].append(phase)
    return {action: list(dict.fromkeys(names)) for action, names in phases.items()}


def _allowed_commands(change: Change) -> Iterator[tuple[str, str]]:
    """Yield the name of a phase and a pattern, for each command that some host may run."""
    servers = change.server_plans
    # All workers have the same commands, so one of them is enough.
    distinct = {(line.host if line.host in servers else "", line.phase): line for line in change.order}
    for (server, _), line in distinct.items():
        step = change.step(line)
        topology = servers[server].topology if server else change.topology
        for command in step.commands if isinstance(step, Phase) else ():
            if command.when(topology) and (server or not command.servers_only):
                yield step.name, command.pattern
