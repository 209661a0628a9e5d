"""Determines which former addresses a cluster still uses. The result is the mapping of its recovery."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import ApiAddress
from etcd_renumber.recovery import references
from etcd_renumber.recovery.addresses import (
    api_addresses,
    certified_addresses,
    is_same_site,
    node_ips,
    possible_former_addresses,
)
from etcd_renumber.recovery.endpoint import find_api_address_move
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost
from etcd_renumber.recovery.references import Reference


@dataclass(frozen=True)
class NodeFinding:
    """A node, the address that it will use, and the references to addresses that it no longer has."""

    host: SurveyedHost
    address: Address
    stale: tuple[Reference, ...]

    @property
    def former(self) -> list[Address]:
        """The node's former addresses. The first is the address with which it is configured."""
        return list(dict.fromkeys(reference.address for reference in self.stale))


@dataclass(frozen=True)
class Diagnosis:
    """The findings for the hosts in the order of the survey, and the move of the API's own address."""

    nodes: tuple[NodeFinding, ...]
    api_address: ApiAddress | None

    @property
    def has_former_addresses(self) -> bool:
        """Whether there is something to repair."""
        return self.api_address is not None or any(node.stale for node in self.nodes)


def diagnose(survey: RecoverySurvey, addresses: Mapping[str, Address], api_address: Address | None) -> Diagnosis:
    """Return the findings. `addresses` has each node's present address. `api_address` is the value of --api-address."""
    survey = replace(survey, chosen=frozenset(addresses.values()))
    finder = _StaleReferenceFinder(survey, addresses)
    nodes = []
    for host in survey.hosts:
        stale = finder.find_for_server(host) if host.roles.server else finder.find_for_worker(host)
        nodes.append(NodeFinding(host, addresses[host.name], tuple(dict.fromkeys(stale))))
    node_addresses = {*addresses.values(), *(address for node in nodes for address in node.former)}
    return Diagnosis(tuple(nodes), find_api_address_move(survey, node_addresses, api_address))


class _StaleReferenceFinder:
    """Finds the stale references to each node. The references of the whole cluster are read only once."""

    def __init__(self, survey: RecoverySurvey, addresses: Mapping[str, Address]) -> None:
        self._survey = survey
        self._addresses = addresses
        self._servers = list(dict.fromkeys(references.server_references(survey)))
        self._in_hosts_file = references.hosts_file_references(survey)
        # A load balancer may list a worker that has since received a member's former address.
        present = set(addresses.values())
        self._in_balancers = [
            reference for reference in references.balancer_references(survey) if reference.address not in present
        ]
        working = references.working_servers(survey)
        self._former_by_server: dict[SurveyedHost, list[Address]] = {}
        for member in survey.servers:
            possible = possible_former_addresses(survey, member)
            self._former_by_server[member] = [address for address in possible if address not in working]

    def find_for_server(self, host: SurveyedHost) -> Iterator[Reference]:
        """Yield the stale references to a server. The address in its manifest comes first."""
        present = self._addresses[host.name]
        former = self._former_by_server[host]
        if host.server_address and host.server_address != present:
            yield Reference(host.server_address, "manifests")
        # A database also contains earlier entries, so only the list of a running etcd counts.
        if any(member.about.members for member in self._survey.members):
            registered = self._survey.registered.get(host.name, ())
            yield from (Reference(address, "etcd's member list") for address in registered if address in former)
        yield from self._find_in_kubelet_and_node(host)
        by_name = self._in_hosts_file.get(host.about.node_name, [])
        for reference in (*self._servers, *references.etcd_references(self._survey), *by_name, *self._in_balancers):
            if reference.address in former:
                yield reference
        if any(present not in addresses for _, addresses in host.about.certificates):
            certified = certified_addresses(host)
            if certified and certified[-1] in former:
                yield Reference(certified[-1], "certificates")

    def find_for_worker(self, host: SurveyedHost) -> Iterator[Reference]:
        """Yield the stale references to a worker."""
        node_references = list(self._find_in_kubelet_and_node(host))
        yield from node_references
        # /etc/hosts may give a node a public address that is on no interface. That is not a former address.
        known_former = [reference.address for reference in node_references]
        for addresses in self._former_by_server.values():
            known_former += addresses
        for reference in self._in_hosts_file.get(host.name, []):
            address = reference.address
            if self._is_former(host, address) and any(is_same_site(address, former) for former in known_former):
                yield reference

    def _find_in_kubelet_and_node(self, host: SurveyedHost) -> Iterator[Reference]:
        """Return the stale references in kubelet's settings and in the Node object."""
        in_settings = (Reference(address, "kubelet's settings") for address in node_ips(self._survey, host))
        in_api = (Reference(address, "Node objects") for address in api_addresses(self._survey, host))
        return (reference for reference in (*in_settings, *in_api) if self._is_former(host, reference.address))

    def _is_former(self, host: SurveyedHost, address: Address) -> bool:
        """Return whether the host does not have this address, or has it only through reconnect.sh."""
        if address == self._addresses[host.name] or address.version != self._survey.version:
            return False
        return not host.about.interface_of(address) or address in host.about.state.reconnect_addresses
