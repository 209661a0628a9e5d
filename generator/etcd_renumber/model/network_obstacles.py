"""Why `host_network: auto` cannot change a host. `collect` then chooses `manual`, and `plan` refuses `auto`."""

from __future__ import annotations

from dataclasses import dataclass, replace
from ipaddress import ip_network

from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.host_facts import HostFacts, HostFile
from etcd_renumber.model.nodes import NETWORK_KINDS, Node


@dataclass(frozen=True)
class Obstacle:
    """A problem's code, its reason, and what makes `auto` possible. `detail` differs from host to host."""

    code: str
    reason: str
    remedy: str
    detail: str = ""


DHCP = Obstacle(
    "auto-with-dhcp", "the old address is a lease from DHCP or SLAAC", "configure the old address statically"
)
CLOUD_INIT = Obstacle(
    "auto-with-cloud-init",
    "cloud-init may write the network configuration again at the next boot",
    "write `network: {config: disabled}` into a file in /etc/cloud/cloud.cfg.d",
)
NO_MANAGER = Obstacle(
    "auto-without-manager",
    "the interface is not configured by netplan, systemd-networkd, NetworkManager or ifupdown",
    "configure it with one of these",
)
NO_FILE = Obstacle(
    "auto-without-file",
    "no network configuration file below /etc contains the old address, or the gateway that changes",
    "write both into the network configuration",
)
TWO_INTERFACES = Obstacle(
    "auto-with-two-interfaces",
    "the new address is on another interface than the old one",
    "move the new subnet to the interface of the old address",
)
NOT_EDITABLE = Obstacle(
    "network-not-editable", "the network configuration cannot be edited safely", "simplify the configuration"
)
ENFORCED_PROFILE = Obstacle(
    "auto-with-enforced-profile",
    "NetworkManager would restore the old address at each router advertisement, and a reload would remove addresses "
    "or routes that are in use",
    "make the profile ignore router advertisements",
)


def find_network_obstacle(node: Node, about: HostFacts) -> Obstacle | None:
    """Return the first obstacle that applies to this host."""
    manager = about.manager_of(node.old)
    configured = {address for file in about.files if file.kind == manager for address in _addresses_of(file)}
    if about.is_leased(node.old):
        return DHCP
    if changing_files(node, about).intersection(about.cloud_init_network):
        return CLOUD_INIT
    if manager not in NETWORK_KINDS:
        return NO_MANAGER
    if {node.old, node.old_gateway or node.old} - configured:
        return NO_FILE
    if node.old_link and node.new_link and node.old_link.interface != node.new_link.interface:
        return TWO_INTERFACES
    if detail := _why_not_editable(node, about, configured):
        return replace(NOT_EDITABLE, detail=detail)
    return ENFORCED_PROFILE if _would_be_reverted(node, about) else None


def changing_files(node: Node, about: HostFacts) -> set[str]:
    """Return the paths of the network's files that have to change, whether the runbook or the operator edits them."""
    old = {node.old, node.old_gateway}
    with_old = {file.path for file in about.files if file.kind in NETWORK_KINDS and old & _addresses_of(file)}
    return with_old | {file.path for file in node.files_of(*NETWORK_KINDS)}


def _addresses_of(file: HostFile) -> set[Address]:
    return {address for address, _ in addresses_in("\n".join(file.lines))}


def _why_not_editable(node: Node, about: HostFacts, configured: set[Address]) -> str:
    """Return what the runbook's editor has reported in collect.sh, or what it could not know there."""
    for address, gateway, reason in about.edit_obstacles:
        if (address, gateway) == (node.old, node.old_gateway):
            return reason
    if about.manager_of(node.old) == "ifupdown" and node.new in configured:
        return f"a file of ifupdown already contains {node.new}"
    route, assigned = about.default_route(node.old.version), about.interface_of(node.old)
    if node.old_gateway and route and assigned and route.interface != assigned[1]:
        return f"the default route uses {route.interface}, but {node.old} is on {assigned[1]}"
    return ""


def _would_be_reverted(node: Node, about: HostFacts) -> bool:
    """Return whether NetworkManager needs a reload that the runbook would have to skip."""
    assigned = about.interface_of(node.old)
    enforced = dict(about.enforced_profiles)
    if assigned is None or assigned[1] not in enforced:
        return False
    own, interface = assigned
    subnet = ip_network((node.new, node.new_link.prefix if node.new_link else own.network.prefixlen), strict=False)
    others = [
        other.ip for other, name in about.interfaces if (other.network, name) == (subnet, interface) and other != own
    ]
    is_preceded = bool(others) and others[0] != node.new
    return enforced[interface] or node.old.version == 6 or is_preceded
