"""The phases that members and workers share in a move of the whole cluster."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.methods.command import Command
from etcd_renumber.methods.method import Phase
from etcd_renumber.methods.phases import cluster, finish, preflight, prepare
from etcd_renumber.methods.phases.shared_commands import stage_and_install

RESTART_KUBELET = Command("systemctl restart kubelet")
DELETE_POD = Command("node_api DELETE API_PATH")
ANNOTATE_NODE = Command("node_api PATCH API_PATH JSON")

PREFLIGHT = replace(
    preflight.PREFLIGHT,
    template="node/preflight",
    hosts="all nodes",
    description="Checks the node and the cluster, and notes what works today. Changes nothing.",
)

PREPARE = replace(
    prepare.PREPARE,
    hosts="members with new certificates",
    description="Backs up the manifests and certificates, and adds {new_names} to the certificates. Nothing restarts.",
)

TEST_PATHS = Phase(
    "test-paths",
    template="node/test_paths",
    hosts="all nodes",
    description="Checks that the node reaches every new address, and the API through its new endpoint. Changes nothing.",
)

CLUSTER = replace(
    cluster.CLUSTER,
    template="node/cluster",
    description="Writes the new addresses into kubeadm's ConfigMaps. Nothing restarts.",
    rollback="`bash runbook.sh undo cluster`",
    when=lambda topology: topology.updates_configmaps and topology.moves_api,
)

CHECK_CONFIGMAPS = Phase(
    "check-configmaps",
    template="node/check_configmaps",
    hosts="first member",
    manual=True,
    description="Replace the API's old addresses with the new ones in kubeadm's ConfigMaps.",
    rollback="Change them back, then run `kubectl -n kube-system rollout restart daemonset/kube-proxy`.",
    when=lambda topology: not topology.updates_configmaps and topology.moves_api,
)

SWITCH_COMMANDS = (
    *stage_and_install("sed -E ANY_SCRIPT DIR/FILE"),
    Command("install -D -m 0600 DIR/FILE {state}/config/PATH"),
    Command("systemctl daemon-reload"),
    Command("kill -TERM PIDS"),
    Command("kill -KILL PIDS"),
    Command("ip link set INTERFACE type vxlan local ADDRESS"),
    RESTART_KUBELET,
    ANNOTATE_NODE,
    DELETE_POD,
)

SWITCH = Phase(
    "switch",
    template="node/switch",
    hosts="nodes that switch",
    description="Switches {switched} to the new addresses. They restart; workload pods keep running.",
    rollback="`bash runbook.sh undo switch`",
    commands=SWITCH_COMMANDS,
    undo_commands=SWITCH_COMMANDS,
)

CHECK_REFERENCES = Phase(
    "check-references",
    template="node/check_references",
    hosts="all nodes",
    manual=True,
    description="Point everything outside the cluster to the new addresses: kubeconfigs, DNS, monitoring, firewalls.",
    rollback="Change them back.",
)

RELEASE = Phase(
    "release",
    template="node/release",
    hosts="nodes that lose an address",
    description="Run this in a new ssh session. It makes the removal of {old} permanent, and checks the node again.",
    commands=(Command("ss -Kt state established src {at_old}"), DELETE_POD),
)

FINISH = replace(
    finish.FINISH,
    template="node/finish",
    hosts="all nodes",
    description="Removes what was temporary, and checks that the node works and will work after a reboot.",
    commands=(*finish.FINISH.commands, ANNOTATE_NODE, Command("ss -Kt state established dst ADDRESS_OF_URL")),
)

VERIFY_CLUSTER = Phase(
    "verify-cluster",
    template="node/verify_cluster",
    hosts="first member",
    description="Checks Nodes, DaemonSets, the pod network and Services against what worked before. Changes nothing.",
)
