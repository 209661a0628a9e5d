"""Works out which former addresses a cluster still uses. The result is the mapping of its recovery."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from etcd_renumber.model.change import Address, ApiAddress
from etcd_renumber.recovery import references
from etcd_renumber.recovery.addresses import (
    api_addresses,
    certified_addresses,
    is_same_site,
    node_ips,
    possible_former_addresses,
)
from etcd_renumber.recovery.endpoint import api_address_move
from etcd_renumber.recovery.hosts import Host, Survey
from etcd_renumber.recovery.references import Reference


@dataclass(frozen=True)
class NodeFinding:
    """A node, its address from now on, and the references to addresses that it no longer has."""

    host: Host
    address: Address
    stale: tuple[Reference, ...]

    @property
    def former(self) -> list[Address]:
        """Its former addresses. The first is the one with which it is configured."""
        return list(dict.fromkeys(reference.address for reference in self.stale))


@dataclass(frozen=True)
class Diagnosis:
    """The findings for the members and then the workers, and the move of the API's own address."""

    nodes: tuple[NodeFinding, ...]
    api_address: ApiAddress | None

    @property
    def has_former_addresses(self) -> bool:
        """Whether there is something to repair."""
        return self.api_address is not None or any(node.stale for node in self.nodes)


def diagnose(survey: Survey, addresses: Mapping[str, Address], api_address: Address | None) -> Diagnosis:
    """Return the findings. `addresses` has each node's present address. `api_address` is that of --api-address."""
    survey = replace(survey, chosen=frozenset(addresses.values()))
    evidence = _Evidence(survey, addresses)
    nodes = []
    for host in survey.hosts:
        stale = evidence.of_member(host) if host.is_member else evidence.of_worker(host)
        nodes.append(NodeFinding(host, addresses[host.name], tuple(dict.fromkeys(stale))))
    of_nodes = {*addresses.values(), *(address for node in nodes for address in node.former)}
    return Diagnosis(tuple(nodes), api_address_move(survey, of_nodes, api_address))


class _Evidence:
    """The references of one cluster, which are read once for all nodes."""

    def __init__(self, survey: Survey, addresses: Mapping[str, Address]) -> None:
        self._survey, self._addresses = survey, addresses
        self._servers = list(dict.fromkeys(references.server_references(survey)))
        self._in_hosts_file = references.hosts_file_references(survey)
        # A load balancer may list a worker that has since received a member's former address.
        of_nodes = set(addresses.values())
        self._in_balancers = [one for one in references.balancer_references(survey) if one.address not in of_nodes]
        working = references.working_servers(survey)
        self._former_of = {
            member: [one for one in possible_former_addresses(survey, member) if one not in working]
            for member in survey.members
        }

    def of_member(self, host: Host) -> Iterator[Reference]:
        """Yield the stale references to a member. The address in its manifest comes first."""
        present, former = self._addresses[host.name], self._former_of[host]
        if host.peer_address and host.peer_address != present:
            yield Reference(host.peer_address, "manifests")
        # A database also contains earlier entries, so only the list of a running etcd counts.
        if any(member.about.members for member in self._survey.members):
            registered = self._survey.registered.get(host.name, ())
            yield from (Reference(one, "etcd's member list") for one in registered if one in former)
        yield from self._of_node(host)
        by_name = self._in_hosts_file.get(host.about.node_name, [])
        yield from (one for one in (*self._servers, *by_name, *self._in_balancers) if one.address in former)
        if any(present not in addresses for _, addresses in host.about.certificates):
            yield from (Reference(one, "certificates") for one in certified_addresses(host)[-1:] if one in former)

    def of_worker(self, host: Host) -> Iterator[Reference]:
        """Yield the stale references to a worker."""
        own = list(self._of_node(host))
        yield from own
        # /etc/hosts may give a node a public address that is on no interface. That is not a former address.
        left = [*(one.address for one in own), *(one for some in self._former_of.values() for one in some)]
        for reference in self._in_hosts_file.get(host.name, []):
            address = reference.address
            if self._is_gone(host, address) and any(is_same_site(address, former) for former in left):
                yield reference

    def _of_node(self, host: Host) -> Iterator[Reference]:
        in_settings = (Reference(one, "kubelet's settings") for one in node_ips(self._survey, host))
        in_api = (Reference(one, "Node objects") for one in api_addresses(self._survey, host))
        return (one for one in (*in_settings, *in_api) if self._is_gone(host, one.address))

    def _is_gone(self, host: Host, address: Address) -> bool:
        if address == self._addresses[host.name] or address.version != self._survey.version:
            return False
        return not host.about.interface_of(address) or address in host.about.state.reconnect_addresses
