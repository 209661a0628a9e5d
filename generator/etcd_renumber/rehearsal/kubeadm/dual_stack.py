"""The IPv6 side of a dual-stack lab cluster. These addresses stay when the IPv4 addresses change."""

from __future__ import annotations

from ipaddress import IPv6Address, IPv6Network

import yaml

from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec

SUBNET = IPv6Network("fd00:100::/64")
GATEWAY = SUBNET[1]
PODS = "fd00:244::/56"
SERVICES = "fd00:96::/112"
# netplan merges this file with the one that has the IPv4 addresses.
NETPLAN_FILE = "/etc/netplan/60-lab-ipv6.yaml"


def address_of(spec: ClusterSpec, node: NodeSpec) -> IPv6Address:
    """Return fd00:100::10 for the first machine, and so on."""
    return SUBNET[0x10 + spec.machines.index(node)]


def netplan_text(address: IPv6Address) -> str:
    """Return the text of NETPLAN_FILE for the machine with this address."""
    ethernet: dict[str, object] = {"addresses": [f"{address}/{SUBNET.prefixlen}"], "link-local": ["ipv6"]}
    if address != GATEWAY:
        ethernet["routes"] = [{"to": "::/0", "via": str(GATEWAY)}]
    return yaml.safe_dump({"network": {"version": 2, "ethernets": {"eth0": ethernet}}}, sort_keys=False)
