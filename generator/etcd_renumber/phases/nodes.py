"""The phases that servers and workers share in a move of the whole cluster."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases import cluster, finish, host_network, move, name_servers, preflight, prepare
from etcd_renumber.phases.endpoint import HAND_OVER_VIPS, RELOAD
from etcd_renumber.phases.shared_commands import (
    ADD_ROUTES,
    DELETE_ENDPOINT_CHAIN,
    DELETE_KUBE_PROXY_POD,
    REMOVE_ROUTE,
    STAGE_HOST_ENTRIES,
    STOP_PROCESSES,
    UNSTAGE_HOST_ENTRIES,
    stage_and_install,
    stage_config,
)
from etcd_renumber.plugins.registry import hook_commands

PREFLIGHT = replace(
    preflight.PREFLIGHT,
    template="node/preflight",
    hosts="all nodes",
    description="Checks the node and the cluster, and notes what works today. Changes nothing.",
    rollback="`bash runbook.sh undo preflight`, which removes what was temporary and checks that the node works",
    undo_commands=(
        *STOP_PROCESSES,
        *hook_commands("announce"),
        *hook_commands("finish"),
        *stage_and_install("sed -E REMOVE_NODE_IP DIR/FILE"),
    ),
)

PREPARE = replace(
    prepare.PREPARE,
    hosts="servers with new certificates",
    description=(
        "Backs up the manifests and certificates, and adds {new_names} to the certificates. Nothing restarts."
    ),
)

TEST_PATHS = Phase(
    "test-paths",
    template="node/test_paths",
    hosts="all nodes",
    description=(
        "Checks that the node reaches the new addresses, and the API through its new endpoint. Changes nothing."
    ),
    rollback="`bash runbook.sh undo test-paths`, which checks that the node has left the new addresses",
    undo_commands=name_servers.IN_UNDO_TEST_PATHS,
)

CLUSTER = replace(
    cluster.CLUSTER,
    template="node/cluster",
    hosts="first control plane node",
    description="Writes the new addresses into kubeadm's ConfigMaps. Nothing restarts.",
    rollback="`bash runbook.sh undo cluster`",
    commands=cluster.REPLACE_CONFIGMAPS,
    undo_commands=(*cluster.REPLACE_CONFIGMAPS, DELETE_KUBE_PROXY_POD, Command("rm -r {state}/configmaps")),
    when=lambda topology: topology.updates_configmaps and topology.moves_api,
)

CHECK_CONFIGMAPS = Phase(
    "check-configmaps",
    template="node/check_configmaps",
    hosts="first control plane node",
    manual=True,
    has_instructions=True,
    description="Replace the API's old addresses with the new ones in kubeadm's ConfigMaps.",
    rollback="Change them back, then run `kubectl -n kube-system rollout restart daemonset/kube-proxy`.",
    when=lambda topology: not topology.updates_configmaps and topology.moves_api,
)

WITHDRAW_API_SERVER = (
    Command("ETCDCTL del /registry/masterleases/{old}"),
    Command(
        "etcd_gateway ADDRESS deleterange /registry/masterleases/{old}", when=lambda topology: not topology.roles.member
    ),
    Command(
        "admin_api PATCH /apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes KUBERNETES_ENDPOINTS"
    ),
)

MOVE = replace(
    move.MOVE,
    hosts="moving servers",
    commands=(*move.MOVE.commands, *HAND_OVER_VIPS, *WITHDRAW_API_SERVER),
    undo_commands=(*move.MOVE.undo_commands, *HAND_OVER_VIPS, *WITHDRAW_API_SERVER),
)

SWITCH_COMMANDS = (
    *stage_and_install("sed -E SERVER_SCRIPT DIR/FILE", "sed -E SCRIPT DIR/FILE"),
    *stage_config("without_former_addresses", "cat"),
    Command("systemctl daemon-reload"),
    Command("systemctl restart kubelet"),
    *RELOAD,
    *hook_commands("switch"),
    *hook_commands("announce"),
    DELETE_ENDPOINT_CHAIN,
    *STOP_PROCESSES,
)

SWITCH = Phase(
    "switch",
    template="node/switch",
    hosts="nodes that switch",
    description="{switches}",
    rollback="`bash runbook.sh undo switch`",
    commands=(*SWITCH_COMMANDS, *STAGE_HOST_ENTRIES, *stage_and_install("sed -E ADD_NODE_IP DIR/FILE")),
    undo_commands=(*SWITCH_COMMANDS, *UNSTAGE_HOST_ENTRIES, *name_servers.IN_UNDO_SWITCH, REMOVE_ROUTE),
    undo_swaps_addresses=True,
)

CHECK_REFERENCES = Phase(
    "check-references",
    template="node/check_references",
    hosts="all nodes",
    manual=True,
    has_instructions=True,
    description="Point everything outside the cluster to the new addresses: kubeconfigs, DNS, monitoring, firewalls.",
    rollback="Change them back.",
)

RELEASE = Phase(
    "release",
    template="node/release",
    hosts="nodes that lose an address",
    description=(
        "{confirms_removal}Closes the connections that still use {old}{late_plugin}, and checks the node again."
    ),
    rollback="Continue with the step before this one.",
    commands=(
        Command("ss -Kt state established src {at_old}"),
        *ADD_ROUTES,
        *STOP_PROCESSES,
        *hook_commands("announce"),
        Command("systemctl restart kubelet", servers_only=True),
        *host_network.CONFIRM_REMOVAL,
    ),
    undo_commands=host_network.UNDO_RELEASE,
)

FINISH = replace(
    finish.FINISH,
    template="node/finish",
    hosts="all nodes",
    description="Removes what was temporary, and checks that the node works and will work after a reboot.",
    commands=(
        *(replace(command, servers_only=True) for command in finish.FINISH.commands if command != REMOVE_ROUTE),
        REMOVE_ROUTE,
        *hook_commands("finish"),
        Command("ss -Kt state established dst {at_departing}"),
        *host_network.RELOAD_MANAGER,
    ),
)

VERIFY_CLUSTER = Phase(
    "verify-cluster",
    template="node/verify_cluster",
    hosts="first control plane node",
    description="Compares Nodes, the pod network, workloads and Services with the baseline. Changes nothing.",
)
