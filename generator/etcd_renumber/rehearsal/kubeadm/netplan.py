"""The network configuration of a lab node: static addresses on eth0, applied by systemd-networkd at boot."""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import ip_interface
from typing import Any

import yaml

FILE = "/etc/netplan/50-lab.yaml"


def render(interfaces: Sequence[str], gateway: str, name_servers: Sequence[str] = ()) -> str:
    """Return the text of the file. Without `gateway` there is no default route."""
    ethernet: dict[str, Any] = {"addresses": list(interfaces), "accept-ra": False}
    if not any(":" in interface for interface in interfaces):
        # The boot would wait two seconds for an IPv6 link-local address that nothing uses.
        ethernet["link-local"] = []
    if gateway:
        ethernet["routes"] = [{"to": "default", "via": gateway}]
    if name_servers:
        ethernet["nameservers"] = {"addresses": list(name_servers)}
    network = {"version": 2, "renderer": "networkd", "ethernets": {"eth0": ethernet}}
    return yaml.safe_dump({"network": network}, sort_keys=False)


def addresses(text: str) -> list[str]:
    """Return the interfaces in the file, such as "192.0.2.1/24"."""
    return list(yaml.safe_load(text)["network"]["ethernets"]["eth0"]["addresses"])


def name_servers(text: str) -> list[str]:
    """Return the addresses of the name servers in the file."""
    return list(yaml.safe_load(text)["network"]["ethernets"]["eth0"].get("nameservers", {}).get("addresses", []))


def default_gateway(interfaces: Sequence[str], gateways: Sequence[str]) -> str:
    """Return the address of the gateway in the subnet of the first interface, or "" if there is none."""
    subnets = [ip_interface(interface).network for interface in interfaces[:1]]
    return next((str(gateway.ip) for gateway in map(ip_interface, gateways) if gateway.network in subnets), "")
