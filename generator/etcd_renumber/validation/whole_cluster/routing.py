"""Finds the routes and routing rules that stop working without a node's old address."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_network

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.fact_lines import addresses_of
from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.nodes import Node
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import format_list, host_facts_path
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey, leaves_subnet_of

# Example: from 192.0.2.0/24
SELECTOR = re.compile(r"\b(?:from|to) (\S+)")
# Example: via 192.0.2.254
NEXT_HOP = re.compile(r" via (\S+)")
# The runbook does not switch such a route. Examples: "proto bird" and "nexthop via 192.0.2.1"
NOT_STATIC = re.compile(r" proto (?!static )|\bnexthop | nhid ")


def check_routing(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield one warning of each kind. They are not errors, because `--allow-reference` can accept them."""
    hosts = [(node, about) for node, about in survey.hosts if node.loses_address]
    of_nodes = {node.old for node in survey.nodes}
    if rules := [(node.name, rule) for node, about in hosts for rule in _stranded_rules(node, about)]:
        remedy = "add an equal rule for the new address, and the new subnet to its table"
        yield _warning(survey, rules, "routing rule", remedy, "routing-rule", code="routing-rule-left-behind")
    if routes := [(node.name, route) for node, about in hosts for route in _stranded_routes(node, about, of_nodes)]:
        reference = f"route:{routes[0][1].split()[0]}"
        yield _warning(survey, routes, "route", "change or remove it", reference, code="route-left-behind")


def _warning(
    survey: NodeSurvey, found: list[tuple[str, str]], noun: str, hint: str, reference: str, code: str
) -> Problem:
    first, example = found[0]
    fact = f"a {noun} on {format_list(name for name, _ in found)} depends on the old address: `{example.strip()}`"
    if survey.mapping.host_network == "auto":
        hint += f". Otherwise `preflight` refuses the change, unless it gets `--allow-reference {reference}`"
    return Problem(fact, host_facts_path(survey.mapping, first), first, hint, "warning", code=code)


def _stranded_rules(node: Node, about: HostFacts) -> list[str]:
    for_new = _rules_for(node.new, about)
    return [rule for shape, rule in _rules_for(node.old, about).items() if shape not in for_new]


def _rules_for(address: Address, about: HostFacts) -> dict[str, str]:
    """Return the rules that select this address, by their text without that prefix."""
    rules = {}
    for rule in about.routing_rules:
        for selector in SELECTOR.finditer(rule):
            # The selector can be "all".
            with suppress(ValueError):
                if address in ip_network(selector[1], strict=False):
                    rules[rule[: selector.start(1)] + rule[selector.end(1) :].rstrip()] = rule
    return rules


def _stranded_routes(node: Node, about: HostFacts, of_nodes: set[Address]) -> Iterator[str]:
    """The network plugin switches the routes through nodes, and the default gateway has its own check."""
    gateway = about.gateway_behind(node.old)
    for route in about.routes:
        routers = set(addresses_of(" ".join(NEXT_HOP.findall(route)))) - of_nodes
        if about.is_leased(node.old) or not NOT_STATIC.search(f"{route} "):
            routers -= {gateway}
        if any(leaves_subnet_of(router, node, about) for router in routers):
            yield route
