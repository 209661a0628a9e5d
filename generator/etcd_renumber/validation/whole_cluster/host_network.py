"""Checks the hosts' networks: prefixes, default routes and `host_network: auto`."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.network_obstacles import Obstacle, find_network_obstacle
from etcd_renumber.model.nodes import Node
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import format_list, host_facts_path, location_of
from etcd_renumber.validation.whole_cluster.provisioners import check_provisioners
from etcd_renumber.validation.whole_cluster.routing import check_routing
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey, subnets_after, subnets_before

MANUAL_NETWORK_HINT = "set `host_network: manual`, and change the addresses yourself or with `address_command`"


def check_host_networks(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield one problem of each kind, for all nodes that have it."""
    yield from _check_interfaces_and_prefixes(survey)
    yield from _check_default_routes(survey)
    yield from check_routing(survey)
    yield from check_provisioners(survey)
    yield from _check_auto_mode(survey) if survey.mapping.host_network == "auto" else _check_manual_mode(survey)


def _check_interfaces_and_prefixes(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    if names := [
        node.name
        for node, about in survey.hosts
        if node.moves and not about.interface_of(node.old) and any(own.ip == node.old for own, _ in about.addresses)
    ]:
        fact = f"the facts of {format_list(names)} have no usable name for the interface with the old address"
        hint = "collect the facts again. The name may contain only letters, digits and the characters _.:-"
        yield Problem(fact, host_facts_path(mapping, names[0]), names[0], hint, code="interface-unknown")
    unknown = [
        node
        for node, about in survey.hosts
        if node.gains_address
        and about.interface_of(node.old)
        # subnets.py reports a new address that is outside the entry of its old address.
        and not any(node.old in network.old or node.new in network.new for network in mapping.networks)
        and not any(node.new in subnet for subnet in subnets_before(about))
    ]
    if unknown:
        addresses = format_list(f"{node.new} of {node.name}" for node in unknown)
        fact = f"the prefix of these new addresses is unknown: {addresses}"
        hint = "add their subnet to the mapping: `networks: [{old: OLD/PREFIX, new: NEW/PREFIX, gateway: ADDRESS}]`"
        yield Problem(
            fact, *location_of(mapping, "networks" if mapping.networks else "members"), hint, code="prefix-unknown"
        )


def _check_default_routes(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    cut_off = [
        (node, gateway)
        for node, about in survey.hosts
        if node.loses_address
        and (gateway := about.gateway_behind(node.old))
        and not any(gateway in subnet for subnet in subnets_after(node, about))
    ]
    where = location_of(mapping, "networks" if mapping.networks else "members")
    if mapping.host_network == "auto":
        if missing := [(node.name, gateway) for node, gateway in cut_off if _lacks_gateway(mapping, node)]:
            fact = (
                f"the default route of {format_list(name for name, _ in missing)} leads through {missing[0][1]}, "
                "which is unreachable without the old address, and the mapping has no new gateway"
            )
            yield Problem(fact, *where, "add `gateway:` to the entry in `networks`", code="gateway-missing")
    elif cut_off and not mapping.cuts_over:
        fact = f"the default route of {format_list(node.name for node, _ in cut_off)} depends on the old address"
        hint = (
            "with `host_network: manual`, no step changes it. Before `check-references`, run `ip route replace default "
            "via NEW-GATEWAY` on these hosts, and write the gateway into their network configuration"
        )
        yield Problem(fact, *where, hint, "note", code="default-route-by-hand")


def _lacks_gateway(mapping: Mapping, node: Node) -> bool:
    """Return whether the mapping has no new gateway for this node.

    If the subnet of its old address has one, subnets.py reports why the node does not get it.
    """
    entries = [network for network in mapping.networks if node.new in network.new]
    entries = entries or [network for network in mapping.networks if node.old in network.old]
    return not node.new_gateway and not any(network.gateway for network in entries)


def _check_auto_mode(survey: NodeSurvey) -> Iterator[Problem]:
    by_code: dict[str, list[tuple[str, Obstacle]]] = {}
    for node, about in survey.hosts:
        if node.moves and about.interface_of(node.old) and (obstacle := find_network_obstacle(node, about)):
            by_code.setdefault(obstacle.code, []).append((node.name, obstacle))
    for code, found in by_code.items():
        first, obstacle = found[0]
        names = format_list(name for name, _ in found)
        fact = f"`host_network: auto` cannot change the network of {names}: {obstacle.reason}"
        if obstacle.detail:
            fact += f". On {first}, {obstacle.detail}"
        hint = f"{MANUAL_NETWORK_HINT}. Or first {obstacle.remedy}, and collect the facts again"
        yield Problem(fact, *location_of(survey.mapping, "host_network"), hint, code=code)
    yield from _check_read_only_files(survey)


def _check_read_only_files(survey: NodeSurvey) -> Iterator[Problem]:
    if found := [
        (node.name, file.path)
        for node, about in survey.hosts
        for file in node.files
        if file.path in about.read_only_files
    ]:
        first = found[0][0]
        files = format_list(f"{path} on {name}" for name, path in found)
        fact = f"a name server changes in files that are not writable: {files}"
        hint = "if they are immutable, run `chattr -i FILE`. Otherwise `preflight` refuses the change"
        yield Problem(fact, host_facts_path(survey.mapping, first), first, hint, "warning", code="file-not-writable")


def _check_manual_mode(survey: NodeSurvey) -> Iterator[Problem]:
    """Warn about workers whose old address is a DHCP lease. validation/hosts.py reports the leases of members."""
    leased = [
        node.name
        for node, about in survey.hosts
        if node.moves and node.name not in survey.cluster.facts and about.is_leased(node.old)
    ]
    if leased and not survey.mapping.cuts_over:
        fact = f"the old address of {format_list(leased)} is a DHCP lease"
        hint = (
            "add the new address statically, and stop DHCP when you remove the old one. Otherwise the old one returns"
        )
        yield Problem(
            fact, host_facts_path(survey.mapping, leased[0]), leased[0], hint, "warning", code="address-from-dhcp"
        )
