"""Determines whether the API's own address, a VIP or a load balancer, is still in the old network."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.endpoint_drivers import VIP_KINDS
from etcd_renumber.model.mapping import ApiAddress
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.node_files import virtual_addresses_of
from etcd_renumber.recovery.addresses import is_in_member_subnet, is_private, same_host_part
from etcd_renumber.recovery.hosts import RecoverySurvey
from etcd_renumber.recovery.references import (
    failing_servers,
    hosts_file_references,
    internal_servers,
    server_references,
    working_servers,
)
from etcd_renumber.validation.entries import format_list

OPTION = "--api-address"


def find_api_address_move(
    survey: RecoverySurvey, node_addresses: Collection[Address], given: Address | None
) -> ApiAddress | None:
    """Return the old and the new address of the API, or None if it does not change.

    `node_addresses` are the nodes' present and former addresses. `given` is the value of --api-address.
    Raises Refused if the user must name the new address.
    """
    endpoints = _find_endpoints(survey, node_addresses)
    if given:
        return _move_to_given_address(survey, endpoints, given)
    working = working_servers(survey)
    for old in endpoints:
        if old in working:
            continue
        shifted = same_host_part(survey, old)
        if not shifted:
            continue
        # Somebody, or an earlier recovery, may already have chosen the new address.
        chosen = [address for address in endpoints if address != old and _could_be_new_address(survey, address)]
        if len(chosen) == 1:
            return ApiAddress(old, chosen[0])
        if old in survey.vips and _is_free(survey, shifted):
            return ApiAddress(old, shifted)
        message = f"the API's address {old} is in the network that the nodes have left"
        hint = f"add {OPTION} with its new address. If it still works, add {OPTION} {old}"
        if names := format_list(_dns_names_of(survey, old)):
            hint = f"point {names} to its new address in DNS. Then {hint}"
        if managers := format_list(_unknown_vip_managers(survey)):
            hint = f"no step can edit {managers}, so first change the VIP there. Then {hint}"
        raise Refused(Problem(message, hint=hint, code="api-address-unknown"))
    return None


def _dns_names_of(survey: RecoverySurvey, address: Address) -> list[str]:
    """Return the API's names that lead to this address. Those in /etc/hosts do not count: a recovery updates them."""
    names = {name for host in survey.hosts for name, addresses in host.about.server_names if address in addresses}
    in_hosts_file = hosts_file_references(survey)
    return sorted(name for name in names if name.lower() not in in_hosts_file)


def _unknown_vip_managers(survey: RecoverySurvey) -> Iterator[str]:
    for host in survey.hosts:
        for program in host.about.endpoint.unknown:
            if program.kind in VIP_KINDS:
                yield f"{program.kind} ({program.place}) on {host.name}"


def check_other_vips(survey: RecoverySurvey, api: ApiAddress | None) -> Iterator[Problem]:
    """Warn about each VIP that stays in the network which the nodes have left."""
    paths = {vip: path for host in survey.hosts for vip, path in host.about.vips}
    for vip, path in paths.items():
        if not (api and vip in (api.old, api.new)) and same_host_part(survey, vip):
            message = f"the VIP {vip} in {path} stays, but seems to be in the network that the nodes have left"
            hint = "a recovery moves only the API's VIP. Afterwards, change this one on each node, and tell its clients"
            yield Problem(message, hint=hint, severity="warning", code="vip-left-behind")


def _could_be_new_address(survey: RecoverySurvey, address: Address) -> bool:
    """Return whether an endpoint could replace the old address.

    Any other endpoint, such as a public address, is only an additional route to the API.
    """
    if is_in_member_subnet(survey, address):
        return True
    return address in survey.vips and not same_host_part(survey, address)


def _find_endpoints(survey: RecoverySurvey, node_addresses: Collection[Address]) -> list[Address]:
    """Return the API addresses in kubeconfigs and ConfigMaps that do not belong to a node."""
    not_endpoints = set(node_addresses)
    for host in survey.hosts:
        not_endpoints.update(
            interface.ip for interface, _ in survey.interfaces_of(host) if interface.network.num_addresses > 1
        )
        not_endpoints.update(virtual_addresses_of(host.about))
    for addresses in survey.registered.values():
        not_endpoints.update(addresses)
    servers = dict.fromkeys(reference.address for reference in server_references(survey))
    return [
        address
        for address in servers
        if address.version == survey.version and not address.is_loopback and address not in not_endpoints
    ]


def _move_to_given_address(survey: RecoverySurvey, endpoints: list[Address], given: Address) -> ApiAddress | None:
    """Return the move from the stale endpoint to the given address. Raises Refused if that is ambiguous."""
    others = [address for address in endpoints if address != given]
    if given in endpoints:
        others = [address for address in others if _is_superseded(survey, address, given)]
        if not others:
            return None
    # Each sign of a stale endpoint narrows the choice, unless no endpoint shows it.
    not_working = set(others) - working_servers(survey)
    in_old_network = {address for address in not_working if same_host_part(survey, address)}
    for suspects in (in_old_network, internal_servers(survey), not_working):
        others = [address for address in others if address in suspects] or others
    if len(others) == 1 and others[0].version == given.version:
        return ApiAddress(others[0], given)
    in_kubeconfigs = ", ".join(map(str, others)) or "no address other than those of nodes"
    message = f"it is not clear which address {given} replaces: the kubeconfigs have {in_kubeconfigs}"
    hint = f"{OPTION} is for one VIP or load balancer. Leave it out if clients connect to a node's own address"
    raise Refused(Problem(message, OPTION, hint=hint, code="api-address-unclear"))


def _is_superseded(survey: RecoverySurvey, other: Address, given: Address) -> bool:
    """Return whether `other` remains from a move to `given`, which is already in use.

    Otherwise it is a second route to the API, and must be kept.
    """
    if other in working_servers(survey):
        return False
    given_is_in_old_network = same_host_part(survey, given) is not None
    if same_host_part(survey, other) and not given_is_in_old_network:
        return True
    if is_private(other) != is_private(given):
        return False
    internal = internal_servers(survey)
    # The user has stated that the old address still works. Only a kubelet that is cut off shows a move.
    if given_is_in_old_network and given in internal:
        return other in failing_servers(survey)
    return other in internal


def _is_free(survey: RecoverySurvey, address: Address) -> bool:
    """Return whether the facts show no other use of the address. `preflight` also tests it on the network."""
    for host in survey.hosts:
        for interface, _ in host.about.interfaces:
            reserved = (interface.network.network_address, interface.network.broadcast_address)
            if address in (interface.ip, *reserved) and address not in survey.vips:
                return False
        if any(route.gateway == address for route in host.about.default_routes):
            return False
    return True
