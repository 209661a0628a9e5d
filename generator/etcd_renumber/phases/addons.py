"""The steps that add-ons need once per cluster, in a move of the whole cluster."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import KUBECTL, Command
from etcd_renumber.model.method import Phase
from etcd_renumber.model.topology import Condition
from etcd_renumber.phases.shared_commands import DELETE_KUBE_PROXY_POD
from etcd_renumber.plugins.registry import hook_commands


def _commands(when: Condition, *patterns: str) -> tuple[Command, ...]:
    return tuple(Command(pattern, when=when) for pattern in patterns)


SET_NODE_PORTS = _commands(
    lambda topology: topology.limits_node_ports,
    "install -d -m 0700 {state}/configmaps",
    KUBECTL + " replace --validate=false --filename={state}/configmaps/kube-proxy.json.new",
)
RESTART_KUBE_PROXIES = _commands(lambda topology: topology.limits_node_ports, DELETE_KUBE_PROXY_POD.pattern)
APPROVE = Command(KUBECTL + " certificate approve -- OBJECT")

WIDEN = Phase(
    "widen-addons",
    template="node/widen_addons",
    hosts="first control plane node",
    needs_kubectl=True,
    description="Prepares the add-ons for the time in which each node has both addresses.",
    rollback="`bash runbook.sh undo widen-addons`",
    commands=(*SET_NODE_PORTS, *hook_commands("widen")),
    undo_commands=(
        *SET_NODE_PORTS,
        *RESTART_KUBE_PROXIES,
        *hook_commands("undo_widen"),
        replace(APPROVE, when=lambda topology: topology.server_tls_bootstrap),
    ),
    # In a rollback, kubelets request certificates for their old addresses only after the undo of switch.
    when=lambda topology: topology.prepares_addons or topology.server_tls_bootstrap,
)

# kube-proxy looks up a host's addresses only when it rewrites its rules, which can take an hour.
OPEN_NODE_PORTS = Phase(
    "open-node-ports",
    template="node/open_node_ports",
    hosts="first control plane node",
    description="Restarts kube-proxy on one node after the other, so that NodePorts answer on both addresses.",
    commands=(*SET_NODE_PORTS, *RESTART_KUBE_PROXIES),
    when=lambda topology: topology.limits_node_ports,
)

APPROVE_CERTIFICATES = Phase(
    "approve-certificates",
    template="node/approve_certificates",
    hosts="first control plane node",
    description="Approves the kubelets' requests for serving certificates with their new addresses.",
    rollback="Nothing to undo here. The undo of widen-addons approves certificates for the old addresses.",
    commands=(APPROVE,),
    when=lambda topology: topology.server_tls_bootstrap,
)

RESTORE_COMMANDS = (*SET_NODE_PORTS, *RESTART_KUBE_PROXIES)

RESTORE = Phase(
    "restore-addons",
    template="node/restore_addons",
    hosts="first control plane node",
    description="Removes the temporary settings of widen-addons.",
    rollback="`bash runbook.sh undo restore-addons`",
    commands=(*RESTORE_COMMANDS, *hook_commands("narrow")),
    undo_commands=(*RESTORE_COMMANDS, *hook_commands("undo_narrow")),
    when=lambda topology: topology.prepares_addons,
)
