"""Works out whether the API's own address, a VIP or a load balancer, has been left behind in the old network."""

from __future__ import annotations

from collections.abc import Collection

from etcd_renumber.model.change import Address, ApiAddress
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.addresses import member_subnets, same_host_part
from etcd_renumber.recovery.hosts import Survey
from etcd_renumber.recovery.references import server_references, working_servers

OPTION = "--api-address"


def api_address_move(survey: Survey, of_nodes: Collection[Address], given: Address | None) -> ApiAddress | None:
    """Return the old and the new address, or None if it stays. `of_nodes` are the nodes' present and former addresses.

    Raises Refused if the user must name the new address.
    """
    endpoints = _endpoints(survey, of_nodes)
    if given:
        return _to_given_address(endpoints, given)
    working = working_servers(survey)
    for old in endpoints:
        if old in working or not (shifted := same_host_part(survey, old)):
            continue
        # Somebody, or an earlier recovery, may already have chosen the new address.
        chosen = [one for one in endpoints if one != old and _could_be_new_address(survey, one)]
        if len(chosen) == 1:
            return ApiAddress(old, chosen[0])
        if old in survey.vips and _is_free(survey, shifted):
            return ApiAddress(old, shifted)
        fact = f"the API's address {old} is in the network that the nodes have left"
        hint = f"add {OPTION} with its new address. If it still works, add {OPTION} {old}"
        raise Refused(Problem(fact, hint=hint, code="api-address-unknown"))
    return None


def _could_be_new_address(survey: Survey, address: Address) -> bool:
    """Any other endpoint, such as a public one, is a further way to the API."""
    if any(address in subnet for subnet in member_subnets(survey)):
        return True
    return address in survey.vips and not same_host_part(survey, address)


def _endpoints(survey: Survey, of_nodes: Collection[Address]) -> list[Address]:
    on_hosts = {
        own.ip for host in survey.hosts for own, _ in survey.interfaces_of(host) if own.network.num_addresses > 1
    }
    not_endpoints = {*of_nodes, *on_hosts, *(one for addresses in survey.registered.values() for one in addresses)}
    servers = dict.fromkeys(reference.address for reference in server_references(survey))
    return [
        one for one in servers if one.version == survey.version and not one.is_loopback and one not in not_endpoints
    ]


def _to_given_address(endpoints: list[Address], given: Address) -> ApiAddress | None:
    others = [address for address in endpoints if address != given]
    if len(others) == 1 and others[0].version == given.version:
        return ApiAddress(others[0], given)
    if given in endpoints and not others:
        return None
    found = ", ".join(map(str, others)) or "no address other than those of nodes"
    fact = f"it is not clear which address {given} replaces: the kubeconfigs have {found}"
    hint = f"{OPTION} is for one VIP or load balancer. Leave it out if clients connect to a node's own address"
    raise Refused(Problem(fact, OPTION, hint=hint, code="api-address-unclear"))


def _is_free(survey: Survey, address: Address) -> bool:
    """Return whether the facts show no other use of the address. `preflight` also tests it on the network."""
    for about in (host.about for host in survey.hosts):
        for own, _ in about.interfaces:
            reserved = (own.network.network_address, own.network.broadcast_address)
            if address in (own.ip, *reserved) and address not in survey.vips:
                return False
        if any(route.gateway == address for route in about.default_routes):
            return False
    return True
