"""Calico, installed from a manifest or by the Tigera operator."""

from __future__ import annotations

from collections.abc import Collection

from etcd_renumber.model.cluster_facts import DaemonSet
from etcd_renumber.model.command_pattern import KUBECTL, Command
from etcd_renumber.model.nodes import PluginSetup
from etcd_renumber.plugins.record import NetworkPlugin, RangeQuery, annotate_node

# Calico gives a tunnel device an address only while a pool uses it. Without a tunnel, it routes with BGP.
MODES_BY_DEVICE = {"wireguard.cali": "WireGuard", "tunl0": "IPIP", "vxlan.calico": "VXLAN", "vxlan-v6.calico": "VXLAN"}
ANNOTATION = r"projectcalico\.org/IPv[46]Address"
PLACEHOLDERS = {
    "CALICO_METHOD": r"IP6?_AUTODETECTION_METHOD(?:=[^\t]+|-)",
    "OPERATOR_METHOD": (
        r'\[\{"op":"add","path":"/spec/calicoNetwork/nodeAddressAutodetectionV[46]","value":(?:null|\{[^{}\t]*\})\}\]'
    ),
    "FELIX": r"felixconfigurations\.(?:crd\.)?projectcalico\.org",
    "TUNNEL_SOURCES": (
        r'\{"metadata":\{"resourceVersion":"[0-9]+"\},"spec":\{"externalNodesList":(?:null|\[["0-9a-fA-F.:/,]+\])\}\}'
    ),
    "DEVICE": r"vxlan(?:-v6)?\.calico",
    "NO_ADDRESS": r"0\.0\.0\.0|::",
}


def _read_setup(agent: DaemonSet, devices: Collection[str]) -> PluginSetup:
    return PluginSetup(
        mode=next((mode for device, mode in MODES_BY_DEVICE.items() if device in devices), "BGP"),
        installer="operator" if agent.name == "calico-system/calico-node" else "manifest",
    )


def _commands(*patterns: str) -> tuple[Command, ...]:
    return tuple(Command(pattern, placeholders=tuple(PLACEHOLDERS.items())) for pattern in patterns)


SET_TUNNEL_SOURCES = _commands(KUBECTL + " patch FELIX default --type=merge --patch=TUNNEL_SOURCES")
SET_METHOD = _commands(
    KUBECTL + " set env daemonset/calico-node --namespace=NAMESPACE --containers=calico-node CALICO_METHOD",
    KUBECTL + " patch installations.operator.tigera.io default --type=json --patch=OPERATOR_METHOD",
    # Only with the update strategy OnDelete.
    "admin_api DELETE /api/v1/namespaces/NAMESPACE/pods/calico-node-OBJECT",
)

CALICO = NetworkPlugin(
    "calico",
    title="Calico",
    ports="4789/udp (VXLAN), or 179/tcp (BGP) and IP protocol 4; 5473/tcp (Typha)",
    labels={"k8s-app=calico-node": "calico"},
    devices=("tunl0", ".*[.]calico", "wireguard[.]cali"),
    variables=("IP6?(_AUTODETECTION_METHOD)?", "CALICO_NETWORKING_BACKEND"),
    range_queries=(
        RangeQuery("pool", "ippools.crd.projectcalico.org", (".spec.cidr",)),
        RangeQuery("block", "blockaffinities.crd.projectcalico.org", (".spec.cidr",)),
    ),
    hooks={
        "check_node": (),
        "check_cluster": (),
        "require_settings": (),
        "widen": (*SET_TUNNEL_SOURCES, *SET_METHOD),
        "undo_widen": (*SET_TUNNEL_SOURCES, *SET_METHOD),
        "keep_paths": _commands(
            "ip IP_VERSION route replace STATIC_ROUTE table 149149",
            "ip IP_VERSION rule add priority 32765 lookup main suppress_prefixlength NUMBER",
            "ip IP_VERSION rule add priority 32765 lookup 149149",
            "ip link set DEVICE type vxlan local NO_ADDRESS",
        ),
        "switch": (annotate_node(ANNOTATION, '"{new}/NUMBER"'),),
        "require_paths": (),
        "release_paths": _commands(
            "ip link set DEVICE type vxlan local {new}",
            "ip IP_VERSION rule delete priority 32765 lookup 149149",
            "ip IP_VERSION rule delete priority 32765 lookup main suppress_prefixlength NUMBER",
            "ip IP_VERSION route flush table 149149",
        ),
        "references": (),
        "narrow": SET_TUNNEL_SOURCES,
        "undo_narrow": SET_TUNNEL_SOURCES,
    },
    recovery_commands=(annotate_node(ANNOTATION, '"{new_cidr}"'),),
    undo_recovery_commands=(annotate_node(ANNOTATION, '"{former}/NUMBER"'),),
    page="calico",
    read_setup=_read_setup,
    is_tested=lambda setup: setup.mode in ("VXLAN", "BGP") and setup.installer == "manifest",
)
