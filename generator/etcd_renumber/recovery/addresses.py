"""Which address each node has now, and which addresses the members had before."""

from __future__ import annotations

from ipaddress import ip_network

from etcd_renumber.model.change import Address
from etcd_renumber.model.mapping_types import Subnet
from etcd_renumber.recovery.hosts import Host, Survey

# An address is taken to be from the same site as another if they share a prefix of this length.
SITE_PREFIX = {4: 16, 6: 48}
PRIVATE_NETWORKS = tuple(
    ip_network(text) for text in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7")
)


def candidates(survey: Survey, host: Host) -> list[Address]:
    """Return the addresses of which one is the node's address from now on. If there are several, the user chooses."""
    possible = _possible_addresses(survey, host)
    return [address for address in possible if address in survey.chosen] or possible


def _possible_addresses(survey: Survey, host: Host) -> list[Address]:
    interfaces = survey.interfaces_of(host)
    own = [interface.ip for interface, _ in interfaces]
    in_use = [host.peer_address] if host.is_member else [*node_ips(survey, host), *api_addresses(survey, host)][:1]
    kept = [(interface.ip, device) for interface, device in interfaces if interface.ip in in_use]
    # reconnect.sh of earlier releases does not mark the old address that it adds to lo.
    if kept and not (kept[0][1] == "lo" and host.about.state.is_reconnected):
        return [kept[0][0]]
    # Without --node-ip, kubelet takes the first address on the interface of the default route.
    if not host.is_member and not node_ips(survey, host) and (route := host.about.default_route(survey.version)):
        return [interface.ip for interface, device in interfaces if device == route.interface][:1] or own
    return own


def node_ips(survey: Survey, host: Host) -> list[Address]:
    """Return the addresses in kubelet's settings."""
    addresses = [*host.about.state.configured_node_ips, host.about.kubelet_address]
    return [one for one in addresses if one and one.version == survey.version and _is_routable(one)]


def api_addresses(survey: Survey, host: Host) -> list[Address]:
    """Return the address of the host's Node, and then those of its network plugin. The API must be up."""
    nodes = (node for node in survey.api.nodes or () if node.name == host.about.node_name)
    return [one for node in nodes for one in (*node.addresses, *node.tunnels) if one.version == survey.version]


def certified_addresses(host: Host) -> list[Address]:
    """Return the addresses in the certificates of the host's etcd. They keep every address that it has had."""
    certificates = dict(host.about.certificates)
    paths = (host.etcd_flags.get(flag, "") for flag in ("peer-cert-file", "cert-file"))
    return list(dict.fromkeys(one for path in paths for one in certificates.get(path, ()) if _is_routable(one)))


def possible_former_addresses(survey: Survey, member: Host) -> list[Address]:
    """Return the addresses that this member may have had. Nothing needs to use them any more."""
    known = [member.peer_address, *survey.registered.get(member.name, ())]
    # Some installers put the addresses of all members, and the VIP, into each certificate.
    of_others = {*survey.vips}
    for other in survey.members:
        if other is not member:
            of_others.update(certified_addresses(other))
    of_others.update(one for name, some in survey.registered.items() if name != member.name for one in some)
    certified = [one for one in certified_addresses(member) if one not in of_others]
    # A public address in the certificate of a private member is that of a NAT, and may still work.
    if member.peer_address and _is_private(member.peer_address):
        certified = [one for one in certified if _is_private(one)]
    own = {interface.ip for interface, _ in survey.interfaces_of(member)}
    found = (one for one in (*known, *certified) if one and one.version == survey.version and _is_routable(one))
    return [one for one in dict.fromkeys(found) if one not in own]


def member_subnets(survey: Survey) -> list[Subnet]:
    """Return the subnets in which the members are now."""
    return [own.network for member in survey.members for own, _ in survey.interfaces_of(member)]


def same_host_part(survey: Survey, address: Address) -> Address | None:
    """If the members have left the subnet of this address, return the same host part in their new subnet."""
    subnets = member_subnets(survey)
    if any(address in subnet for subnet in subnets):
        return None
    for member in survey.members:
        left = [one for one in possible_former_addresses(survey, member) if not any(one in net for net in subnets)]
        choices = candidates(survey, member)
        if len(choices) == 1 and any(is_same_site(address, former) for former in left):
            subnet = next(own.network for own, _ in survey.interfaces_of(member) if own.ip == choices[0])
            return subnet.network_address + (int(address) & int(subnet.hostmask))
    return None


def is_same_site(one: Address, other: Address) -> bool:
    """Return whether two addresses are close to each other. The prefix length of a subnet that is gone is unknown."""
    return one in ip_network((other, SITE_PREFIX[other.version]), strict=False)


def _is_private(address: Address) -> bool:
    return any(address in network for network in PRIVATE_NETWORKS)


def _is_routable(address: Address) -> bool:
    return not address.is_loopback and not address.is_unspecified
