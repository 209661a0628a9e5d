"""The VIP managers of a cluster, and the settings of a new VIP, which must be the same on every node."""

from __future__ import annotations

import re
from collections.abc import Iterable
from ipaddress import ip_interface

from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.cluster_facts import ClusterFacts
from etcd_renumber.model.endpoint_drivers import VIP_KINDS, VRRP_KINDS, EndpointKind, drivers_of
from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.nodes import NewVip, Node

# Matches "virtual_router_id 51".
ROUTER_ID = re.compile(r"\bvirtual_router_id\s+([0-9]+)")
# Matches "unicast_peer {" and "mcast_src_ip 192.0.2.1".
OWN_ADDRESS_SETTING = re.compile(r"\b(unicast_peer|unicast_src_ip|mcast_src_ip)\b")
# Guides and installers use low IDs, so other routers in the new network are likely to have those.
PREFERRED_ROUTER_IDS = range(128, 255)


def new_vip_of(cluster: Cluster) -> NewVip:
    """Return the settings for the API's new address. They are unused if it stays."""
    api_address = cluster.mapping.api_address
    if api_address is None:
        return NewVip(0, "-")
    return NewVip(_free_router_id(cluster, api_address.new), _prefix_of(cluster, api_address.new))


def vip_managers_of(hosts: Iterable[HostFacts], api: ClusterFacts) -> tuple[EndpointKind, ...]:
    """Return the VIP managers that run on any node."""
    programs = {program for about in hosts for program, _ in about.programs}
    programs |= {daemon_set.label for daemon_set in api.daemon_sets or ()}
    return tuple(kind for kind in VIP_KINDS if kind in programs)


def daemon_set_vips(api: ClusterFacts) -> dict[Address, str]:
    """Return each VIP that a DaemonSet announces, with that DaemonSet's name."""
    vips = {}
    for daemon_set in api.daemon_sets or ():
        wanted = [name for driver in drivers_of([daemon_set.label]) for name in driver.address_variables]
        values = " ".join(value for name, value in daemon_set.variables if name in wanted)
        vips.update({address: daemon_set.name for address, _ in addresses_in(values)})
    return vips


def moving_daemon_set(mapping: Mapping, api: ClusterFacts) -> str:
    """Return the name of the DaemonSet whose VIP moves, or "" if there is none."""
    return daemon_set_vips(api).get(mapping.api_address.old, "") if mapping.api_address else ""


def has_vrrp_source(node: Node) -> bool:
    """Return whether VRRP on this node depends on the node's own address."""
    return any(OWN_ADDRESS_SETTING.search(line) for line in _vrrp_lines(node))


def _free_router_id(cluster: Cluster, vip: Address) -> int:
    """Return an ID that no node uses. It depends on the VIP, so that clusters which move to one network differ."""
    lines = (line for node in cluster.nodes.values() for line in _vrrp_lines(node))
    used = {int(number) for line in lines for number in ROUTER_ID.findall(line)}
    start = int(sha256(str(vip)), 16) % len(PREFERRED_ROUTER_IDS)
    candidates: tuple[int, ...] = (*PREFERRED_ROUTER_IDS[start:], *PREFERRED_ROUTER_IDS[:start], *range(1, 128))
    # If every ID is in use, preflight refuses this one.
    return next((number for number in candidates if number not in used), candidates[0])


def _prefix_of(cluster: Cluster, vip: Address) -> str:
    networks = [network.new for network in cluster.mapping.networks]
    for node in cluster.nodes.values():
        if node.new_link:
            networks.append(ip_interface(f"{node.new}/{node.new_link.prefix}").network)
    return next((str(network.prefixlen) for network in networks if vip in network), "-")


def _vrrp_lines(node: Node) -> list[str]:
    return [line for file in node.files_of(*VRRP_KINDS) for line in file.lines]
