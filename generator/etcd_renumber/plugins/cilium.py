"""Cilium from its Helm chart, with or without kube-proxy."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import KUBECTL, Command
from etcd_renumber.model.nodes import PluginSetup
from etcd_renumber.plugins.record import NetworkPlugin, RangeQuery

PLACEHOLDERS = {
    "WORKLOAD": "daemonset/cilium|deployment/cilium-operator",
    "NODE_PORTS": r'\{"data":\{"nodeport-addresses":(?:null|"0\.0\.0\.0/0,::/0")\}\}',
    "PLACE": (
        r"(?:daemonsets|deployments)\.apps\t[a-z0-9-]+/cilium(?:-envoy|-operator)?\t/spec/template/spec/[\w/]+"
        r"|configmaps\t[a-z0-9-]+/[a-z0-9.-]+\t/data/[\w.-]+"
    ),
}


def _commands(*patterns: str) -> tuple[Command, ...]:
    return tuple(Command(pattern, placeholders=tuple(PLACEHOLDERS.items())) for pattern in patterns)


REPLACE_PODS = _commands(
    KUBECTL + " rollout restart WORKLOAD --namespace=NAMESPACE",
    # Only with the update strategy OnDelete.
    "admin_api DELETE /api/v1/namespaces/NAMESPACE/pods/cilium-OBJECT",
)
SET_NODE_PORTS = (
    *_commands(KUBECTL + " patch configmap cilium-config --namespace=NAMESPACE --type=merge --patch=NODE_PORTS"),
    *REPLACE_PODS,
)

CILIUM = NetworkPlugin(
    "cilium",
    title="Cilium",
    ports="8472/udp (VXLAN) or 6081/udp (Geneve); 4240/tcp (health checks)",
    labels={"k8s-app=cilium": "cilium-cni"},
    devices=("cilium_.*",),
    range_queries=(
        RangeQuery(
            "pool",
            "configmaps",
            (".data.cluster-pool-ipv4-cidr", ".data.cluster-pool-ipv6-cidr"),
            "metadata.name=cilium-config",
        ),
        RangeQuery("block", "ciliumnodes.cilium.io", (".spec.ipam.podCIDRs", ".spec.ipam.pools.allocated[*].cidrs")),
    ),
    hooks={
        "check_cluster": (),
        "widen": SET_NODE_PORTS,
        "undo_widen": SET_NODE_PORTS,
        "begin_edits": (),
        "end_edits": REPLACE_PODS,
        "require_paths": (),
        "narrow": SET_NODE_PORTS,
        "undo_narrow": SET_NODE_PORTS,
        "repair_is_admitted": (),
        "repair": (*_commands("patch_object replace PLACE {any_former} ADDRESS"), *REPLACE_PODS),
        "undo_repair": (*_commands("patch_object replace PLACE ADDRESS {any_former}"), *REPLACE_PODS),
    },
    page="cilium",
    read_setup=lambda agent, devices: PluginSetup("VXLAN" if "cilium_vxlan" in devices else ""),
    is_tested=lambda setup: setup.mode == "VXLAN",
)
