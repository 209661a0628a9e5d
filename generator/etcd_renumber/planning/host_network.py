"""What the plan uses of a host's host.txt: its interfaces, and whether its kubeconfigs use a load balancer."""

from __future__ import annotations

from etcd_renumber.model.addresses import Address, url_of
from etcd_renumber.model.change import HostNetwork
from etcd_renumber.model.host_facts import HostFacts, Link
from etcd_renumber.model.mapping import Mapping, Member


def host_network_of(about: HostFacts | None, member: Member, mapping: Mapping) -> HostNetwork:
    """Return what is known. A new address outside the host's subnets gets the prefix and interface of the old one."""
    if about is None:
        return HostNetwork()
    old = link_for(about, member.old)
    new = link_for(about, member.new)
    addresses = {address for other in mapping.servers for address in (other.old, other.new)}
    servers = tuple(sorted({server for _, server in about.servers}))
    connects_directly = bool(servers) and all(url_of(server).address in addresses for server in servers)
    has_new_address = not member.stays and any(own.ip == member.new for own, _ in about.addresses)
    return HostNetwork(old or new, new or old, connects_directly, servers, has_new_address)


def link_for(about: HostFacts, address: Address) -> Link | None:
    """Return the link that has this address, or else the most specific one in whose subnet it is."""
    candidates = [(own, name) for own, name in about.interfaces if address in own.network]
    if not candidates:
        return None
    own, name = max(candidates, key=lambda pair: (pair[0].ip == address, pair[0].network.prefixlen))
    return Link(own.network.prefixlen, name)
