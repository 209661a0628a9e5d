"""The present address of each node, and the former addresses of the servers."""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import ip_network

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.cluster_facts import DaemonSet
from etcd_renumber.plugins.registry import PLUGINS
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost

# An address is taken to be from the same site as another if they share a prefix of this length.
SITE_PREFIX = {4: 16, 6: 48}
PRIVATE_NETWORKS = tuple(
    ip_network(text) for text in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7")
)


def candidate_addresses(survey: RecoverySurvey, host: SurveyedHost) -> list[Address]:
    """Return the addresses that the node could use from now on. If there are several, the user must choose one."""
    possible = _possible_addresses(survey, host)
    return [address for address in possible if address in survey.chosen] or possible


def _possible_addresses(survey: RecoverySurvey, host: SurveyedHost) -> list[Address]:
    interfaces = survey.interfaces_of(host)
    own_addresses = [interface.ip for interface, _ in interfaces]
    configured = _configured_address(survey, host)
    configured_device = next((device for interface, device in interfaces if interface.ip == configured), None)
    # reconnect.sh of earlier releases does not mark the old address that it adds to lo.
    is_from_reconnect = configured_device == "lo" and host.about.state.is_reconnected
    if configured is not None and configured_device is not None and not is_from_reconnect:
        return [configured]
    # Without --node-ip, kubelet takes the first address on the interface of the default route.
    if not host.roles.server and not node_ips(survey, host) and (route := host.about.default_route(survey.version)):
        return [interface.ip for interface, device in interfaces if device == route.interface][:1] or own_addresses
    return own_addresses


def _configured_address(survey: RecoverySurvey, host: SurveyedHost) -> Address | None:
    """Return the address with which a server, or a worker's kubelet, is configured."""
    if host.is_member or host.server_address:
        return host.server_address
    addresses = [*node_ips(survey, host), *api_addresses(survey, host)]
    return addresses[0] if addresses else None


def node_ips(survey: RecoverySurvey, host: SurveyedHost) -> list[Address]:
    """Return the addresses in kubelet's settings."""
    addresses = [*host.about.state.configured_node_ips, host.about.kubelet_address]
    return _routable_addresses(survey, addresses)


def api_addresses(survey: RecoverySurvey, host: SurveyedHost) -> list[Address]:
    """Return the address of the host's Node, and then those of its network plugin. The API must be up."""
    addresses: list[Address] = []
    for node in survey.api.nodes or ():
        if node.name == host.about.node_name:
            addresses += node.addresses
            addresses += [tunnel for tunnel in node.tunnels if not _may_be_nat_address(survey, host, tunnel)]
    return [address for address in addresses if address.version == survey.version]


def _may_be_nat_address(survey: RecoverySurvey, host: SurveyedHost, tunnel: Address) -> bool:
    """Return whether the network plugin may publish this address on purpose, although the host does not have it."""
    if host.about.interface_of(tunnel):
        return False
    if survey.api.daemon_sets is None or any(map(_sets_public_ip, survey.api.daemon_sets)):
        return True
    if is_private(tunnel):
        return False
    # A public address needs a second sign: the host has another one, or a member has left the same site.
    has_public_address = any(not is_private(interface.ip) for interface, _ in survey.interfaces_of(host))
    former = (address for member in survey.servers for address in possible_former_addresses(survey, member))
    return not has_public_address and not any(is_same_site(tunnel, address) for address in former)


def _sets_public_ip(daemon_set: DaemonSet) -> bool:
    return any(plugin.sets_public_address(daemon_set) for plugin in PLUGINS)


def certified_addresses(host: SurveyedHost) -> list[Address]:
    """Return the addresses in the certificates of the host's etcd. They keep every address that it has had."""
    certificates = dict(host.about.certificates)
    addresses: list[Address] = []
    for flag in ("peer-cert-file", "cert-file"):
        addresses += certificates.get(host.etcd_flags.get(flag, ""), ())
    return [address for address in dict.fromkeys(addresses) if _is_routable(address)]


def possible_former_addresses(survey: RecoverySurvey, member: SurveyedHost) -> list[Address]:
    """Return the addresses that this server may have had. They need not be in use anywhere."""
    known = [member.server_address, *survey.registered.get(member.name, ())]
    # A host without etcd has no such certificates as below, and may be found only after the first recovery.
    if survey.servers != survey.members:
        recorded = (move.old for move in member.about.state.earlier_changes if move.owner == member.name)
        known += [address for address in recorded if address not in survey.node_addresses]
    # Some installers put the addresses of all members, and the VIP, into each certificate.
    shared_addresses = {*survey.vips}
    for other in survey.members:
        if other is not member:
            shared_addresses.update(certified_addresses(other))
    for name, addresses in survey.registered.items():
        if name != member.name:
            shared_addresses.update(addresses)
    certified = [address for address in certified_addresses(member) if address not in shared_addresses]
    # A public address in the certificate of a private member is that of a NAT, and may still work.
    if member.server_address and is_private(member.server_address):
        certified = [address for address in certified if is_private(address)]
    own_addresses = {interface.ip for interface, _ in survey.interfaces_of(member)}
    possible = _routable_addresses(survey, [*known, *certified])
    return [address for address in dict.fromkeys(possible) if address not in own_addresses]


def is_in_member_subnet(survey: RecoverySurvey, address: Address) -> bool:
    """Return whether the address is in a subnet in which a server is now."""
    interfaces = (interface for member in survey.servers for interface, _ in survey.interfaces_of(member))
    return any(address in interface.network for interface in interfaces)


def same_host_part(survey: RecoverySurvey, address: Address) -> Address | None:
    """If the servers have left the subnet of this address, return the same host part in their new subnet."""
    if is_in_member_subnet(survey, address):
        return None
    for member in survey.servers:
        nearby = [former for former in possible_former_addresses(survey, member) if is_same_site(address, former)]
        choices = candidate_addresses(survey, member)
        if len(choices) == 1 and not all(is_in_member_subnet(survey, former) for former in nearby):
            subnet = next(
                interface.network for interface, _ in survey.interfaces_of(member) if interface.ip == choices[0]
            )
            return subnet.network_address + (int(address) & int(subnet.hostmask))
    return None


def is_same_site(address: Address, other: Address) -> bool:
    """Return whether two addresses are close to each other. The prefix length of a subnet that is gone is unknown."""
    return address in ip_network((other, SITE_PREFIX[other.version]), strict=False)


def _routable_addresses(survey: RecoverySurvey, addresses: Iterable[Address | None]) -> list[Address]:
    """Return those of the addresses that are routable and have the cluster's IP version."""
    return [address for address in addresses if address and address.version == survey.version and _is_routable(address)]


def is_private(address: Address) -> bool:
    """Return whether the address is in a range that is used behind a NAT."""
    return any(address in network for network in PRIVATE_NETWORKS)


def _is_routable(address: Address) -> bool:
    return not address.is_loopback and not address.is_unspecified
