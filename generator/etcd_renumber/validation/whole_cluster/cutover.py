"""Checks a cut-over. Whatever would keep the cluster from returning must be corrected while it runs."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_network

from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import format_list, location_of
from etcd_renumber.validation.whole_cluster.addons import api_facts_path, is_rewritten
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey


def check_cutover(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield the errors that only a cut-over has."""
    yield from _check_keys(survey.mapping)
    yield from _check_addresses(survey)
    yield from _check_node_ports(survey)
    yield from _check_plugin_settings(survey)


def _check_keys(mapping: Mapping) -> Iterator[Problem]:
    needed = {"objects": (mapping.objects != "list", "all"), "hosts_file": (mapping.hosts_file, "true")}
    for key, (is_given, value) in needed.items():
        if not is_given:
            fact = f"a cut-over cannot leave the work of `{key}` to you, because the cluster is down until it is done"
            yield Problem(fact, *location_of(mapping, key), f"write `{key}: {value}`", code="cutover-needs-key")


def _check_addresses(survey: NodeSurvey) -> Iterator[Problem]:
    moving = [node for node in survey.nodes if node.moves]
    with_both = [node.name for node in moving if node.old_stays or node.has_new_address]
    if with_both or not moving:
        reason = f"these nodes have both addresses: {format_list(with_both)}" if moving else "no node's address changes"
        fact = f"`addresses: replace` plans a cut-over, but {reason}"
        hint = "write `addresses: both`, which needs no outage"
        yield Problem(fact, *location_of(survey.mapping, "addresses"), hint, code="whole-cluster-with-replace")


def _check_node_ports(survey: NodeSurvey) -> Iterator[Problem]:
    def has_node_ports(address: Address) -> bool:
        for entry in survey.addons.node_port_addresses:
            # An entry can be "primary", which follows the Node.
            with suppress(ValueError):
                if address in ip_network(entry, strict=False):
                    return True
        return False

    if lost := [str(node.new) for node in survey.nodes if has_node_ports(node.old) and not has_node_ports(node.new)]:
        fact = f"NodePorts would not answer on {format_list(lost)}, because kube-proxy's nodePortAddresses lacks them"
        hint = (
            "add the new subnet with `kubectl -n kube-system edit configmap kube-proxy`, then collect the facts again"
        )
        yield Problem(fact, api_facts_path(survey), "", hint, code="cutover-node-ports")


def _check_plugin_settings(survey: NodeSurvey) -> Iterator[Problem]:
    """Report settings such as `IP_AUTODETECTION_METHOD=cidr=OLD-SUBNET`, with which the plugin would not start."""
    for agent in survey.api.daemon_sets or ():
        if agent.label != survey.addons.plugin_selector or is_rewritten(survey, agent.name):
            continue
        if stale := [setting for setting in agent.settings if _needs_old_network(setting, survey)]:
            fact = f"the network plugin's DaemonSet {agent.name} depends on the old network: {format_list(stale)}"
            hint = (
                "first give it a setting that works in both networks, such as the name of an interface or the Node's "
                "address. Then collect the facts again"
            )
            yield Problem(fact, api_facts_path(survey), "", hint, code="cutover-plugin-setting")


def _needs_old_network(setting: str, survey: NodeSurvey) -> bool:
    addresses = {address for address, _ in addresses_in(setting)}
    networks = survey.mapping.networks
    has_old = any(address in network.old for address in addresses for network in networks)
    has_new = any(address in network.new for address in addresses for network in networks)
    return bool(addresses & survey.departing) or (has_old and not has_new)
