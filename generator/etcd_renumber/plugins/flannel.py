"""flannel, also as part of Canal."""

from __future__ import annotations

import re
from collections.abc import Collection

from etcd_renumber.model.cluster_facts import DaemonSet
from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.nodes import PluginSetup
from etcd_renumber.model.problem import Problem
from etcd_renumber.plugins.flannel_interfaces import unmatched_selectors
from etcd_renumber.plugins.record import NetworkPlugin, annotate_node

FIRST_VERSION_WITH_ANNOTATION = (0, 25, 3)
# Example: docker.io/flannel/flannel:v0.25.3@sha256:0a1b
VERSION = re.compile(r"flannel[^/:]*:v?(\d{1,4})\.(\d{1,4})\.(\d{1,4})[^/]*$")
# Examples: --iface-regex=10 and FLANNELD_PUBLIC_IP
ADDRESS_SETTING = re.compile(r"--?(?:iface|public-ip)|FLANNELD_(?:IFACE|PUBLIC_IP)")
# Examples: --public-ip=203.0.113.7 and FLANNELD_PUBLIC_IP
PUBLIC_ADDRESS_SETTING = re.compile(r"--?public-ip(=.+)?|FLANNELD_PUBLIC_IP")
DEVICE = ("DEVICE", r"flannel[^\t/]*")
ANNOTATION = r"flannel\.alpha\.coreos\.com/(?:node-public-ip(?:v6)?|public-ip(?:v6)?-overwrite)"
BACKEND_DATA = r'"flannel\.alpha\.coreos\.com/backend-(?:v6-)?data":" (?:[^"\\\t]|\\")+"'
ANNOUNCE = Command(
    'node_api PATCH /api/v1/nodes/{node}/status {"metadata":{"annotations":BACKEND_DATA}}',
    placeholders=(("BACKEND_DATA", f"[{{]{BACKEND_DATA},{BACKEND_DATA}[}}]"),),
)

SWITCHES_LATE = Problem(
    "flannel can switch only after a node's old address is gone, so each node's pods are cut off for seconds",
    hint="to avoid that, use flannel 0.25.3 or later without --iface or --public-ip, and collect the facts again",
    severity="warning",
    code="flannel-switches-late",
)


def _read_setup(agent: DaemonSet, devices: Collection[str]) -> PluginSetup:
    versions = [tuple(map(int, match.groups())) for image in agent.images if (match := VERSION.search(image))]
    knows_annotation = bool(versions) and min(versions) >= FIRST_VERSION_WITH_ANNOTATION
    has_own_setting = any(map(ADDRESS_SETTING.match, _settings(agent)))
    return PluginSetup(switches_late=has_own_setting or not knows_annotation)


def _settings(daemon_set: DaemonSet) -> tuple[str, ...]:
    return (*daemon_set.arguments, *(name for name, value in daemon_set.variables if value))


FLANNEL = NetworkPlugin(
    "flannel",
    title="flannel",
    ports="8472/udp (VXLAN)",
    labels={"k8s-app=canal": "calico", "app=flannel": "flannel", "k8s-app=flannel": "flannel"},
    devices=("flannel.*",),
    variables=("FLANNELD_IFACE[A-Z_]*", "FLANNELD_PUBLIC_IP(V6)?"),
    hooks={
        "check_node": (),
        "switch": (
            annotate_node(ANNOTATION, '"{new}"'),
            Command("ip link set DEVICE type vxlan local {new}", placeholders=(DEVICE,)),
            Command("ip link set DEVICE type vxlan local {new} dev INTERFACE", placeholders=(DEVICE,)),
        ),
        "announce": (ANNOUNCE,),
        "require_paths": (),
        "finish": (annotate_node(ANNOTATION, "null"),),
    },
    recovery_commands=(annotate_node(ANNOTATION, '"{new}"'), ANNOUNCE),
    undo_recovery_commands=(annotate_node(ANNOTATION, '"{former}"'), ANNOUNCE),
    page="flannel",
    read_setup=_read_setup,
    is_tested=lambda setup: True,
    warnings=lambda setup: (SWITCHES_LATE,) if setup.switches_late else (),
    sets_public_address=lambda daemon_set: any(map(PUBLIC_ADDRESS_SETTING.fullmatch, _settings(daemon_set))),
    unmatched_selectors=unmatched_selectors,
)
