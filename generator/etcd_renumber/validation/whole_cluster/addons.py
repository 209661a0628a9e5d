"""Checks what runs in the cluster: the network plugin, a cloud provider, storage and other pods."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.cluster_facts import PodOnNode
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.references import references_of
from etcd_renumber.planning.roles import control_plane_of
from etcd_renumber.plugins.registry import PLUGINS_BY_NAME
from etcd_renumber.validation.entries import format_list, host_facts_path
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey


def check_addons(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield what cannot move, and what needs attention. Most of it matters only if a node's own address changes."""
    yield from _check_daemon_sets(survey)
    moving = {node.node_name for node in survey.nodes if node.moves}
    if moving:
        yield from _check_cloud_provider(survey, moving)
        yield from _check_pods(survey, moving)
        yield from _check_network_plugin(survey)
        yield from _check_plugin_interfaces(survey)


def api_facts_path(survey: NodeSurvey) -> str:
    """Return a file with the facts from the API."""
    return host_facts_path(survey.mapping, control_plane_of(survey.cluster)[0])


def _check_cloud_provider(survey: NodeSurvey, moving: set[str]) -> Iterator[Problem]:
    hint = (
        "change the addresses at the provider by replacing the nodes: add nodes in the new subnet, then drain the old"
    )
    if names := [node.name for node, about in survey.hosts if node.moves and about.cloud_provider]:
        fact = (
            f"kubelet on {format_list(names)} has --cloud-provider, so the provider sets the addresses of these Nodes"
        )
        yield Problem(fact, host_facts_path(survey.mapping, names[0]), names[0], hint, code="cloud-provider")
    elif nodes := [node for node in survey.api.nodes or () if node.provider and node.name in moving]:
        fact = f"these Nodes have a providerID of {nodes[0].provider}: {format_list(node.name for node in nodes)}"
        hint = f"check that no controller sets their addresses or replaces them. If one does, {hint}"
        yield Problem(fact, api_facts_path(survey), "", hint, "warning", code="node-has-provider")


def _pods_on(nodes: set[str], pods: Iterable[PodOnNode] | None) -> list[PodOnNode]:
    return [pod for pod in pods or () if pod.node in nodes]


def _check_pods(survey: NodeSurvey, moving: set[str]) -> Iterator[Problem]:
    api = survey.api
    place = api_facts_path(survey)
    if pods := _pods_on(moving, api.rook_on_host_network):
        fact = (
            f"Rook runs Ceph on the host network of {format_list(pod.node for pod in pods)}. A monitor's address "
            "is its identity, and cannot change"
        )
        hint = (
            "keep these nodes with `stays: true`. To move them, first add the new subnet to Ceph's public network, "
            "and fail the monitors and OSDs over to other nodes as Rook's manual describes"
        )
        yield Problem(fact, place, "", hint, code="rook-on-host-network")

    central = [pod.node for pod in _pods_on(moving, api.ovn_central)]
    if api.ovn_central is None and survey.addons.plugin == "kube-ovn":
        central = sorted(moving)
    if central:
        fact = (
            f"Kube-OVN's databases may run on {format_list(central)}. They are Raft clusters that store these addresses"
        )
        hint = (
            "keep these nodes with `stays: true`, or first move ovn-central to nodes that stay. Kube-OVN's manual "
            "describes how to replace an ovn-central node"
        )
        yield Problem(fact, place, "", hint, code="kube-ovn-central")

    if names := survey.addons.pods_with_node_address:
        fact = f"these pods took their node's address from the downward API, and keep the old one: {format_list(names)}"
        hint = "if they use it, delete them after their node's `switch` and before `check-references`"
        yield Problem(fact, place, "", hint, "warning", code="pods-with-node-address")


def _check_network_plugin(survey: NodeSurvey) -> Iterator[Problem]:
    addons = survey.addons
    place = api_facts_path(survey)
    plugin, setup = PLUGINS_BY_NAME[addons.plugin], addons.plugin_setup
    for warning in plugin.warnings(setup):
        yield replace(warning, place=place)
    if plugin.range_queries and None in (survey.api.pod_pools, survey.api.pod_blocks):
        fact = f"the new addresses were not compared with the pod ranges of {plugin.title}, which are not in the facts"
        hint = "collect the facts again, or check yourself that they do not overlap"
        yield Problem(fact, place, "", hint, "warning", code="pod-ranges-not-checked")
    if not plugin.is_tested(setup):
        fact = f"the procedure for the network plugin {plugin.describe(setup)} has not been tested on a cluster"
        hint = "try the change on a test cluster with the same plugin first"
        if not addons.plugin_selector:
            fact = "the network plugin is not known, so the runbook cannot restart it"
            hint = f"restart its pod on each node after that node's `switch`, and {hint}"
        yield Problem(fact, place, "", hint, "warning", code="network-plugin-untested")


def _check_plugin_interfaces(survey: NodeSurvey) -> Iterator[Problem]:
    """Report settings that select an interface now, and none after the change."""
    plugin = PLUGINS_BY_NAME[survey.addons.plugin]
    agents = [agent for agent in survey.api.daemon_sets or () if agent.label == survey.addons.plugin_selector]
    for agent in agents:
        names, selectors = [], []
        for node, about in survey.hosts:
            if not (about.is_kubernetes_node and node.loses_address and node.new_link):
                continue
            before = [(own.ip, name) for own, name in about.interfaces if own.version == node.old.version]
            after = [(address, name) for address, name in before if address not in survey.departing]
            unmatched = plugin.unmatched_selectors(agent, [*after, (node.new, node.new_link.interface)])
            if unmatched and not plugin.unmatched_selectors(agent, before):
                names.append(node.name)
                selectors = unmatched
        if names:
            fact = (
                f"{plugin.title} would not start on {format_list(names)} without the old address, because no "
                f"interface with an address would match {format_list(selectors)}"
            )
            hint = (
                f"in the DaemonSet {agent.name}, add such an option for the new interface or subnet after the "
                "present one. Then collect the facts again"
            )
            yield Problem(fact, api_facts_path(survey), "", hint, code="plugin-interface-lost")


def _check_daemon_sets(survey: NodeSurvey) -> Iterator[Problem]:
    """Report settings with an old address, such as KUBERNETES_SERVICE_HOST, unless a step rewrites them."""
    for daemon_set in survey.api.daemon_sets or ():
        stale = [
            setting
            for setting in daemon_set.settings
            if any(address in survey.departing for address, _ in addresses_in(setting))
        ]
        if stale and daemon_set.name != survey.addons.vip_daemon_set and not is_rewritten(survey, daemon_set.name):
            fact = f"the DaemonSet {daemon_set.name} has an old address in {format_list(stale)}"
            earliest = "cluster" if survey.mapping.cuts_over else "test-paths"
            hint = (
                f"no step changes it. Update it, and any Helm values, after `{earliest}` and before `check-references`"
            )
            yield Problem(fact, api_facts_path(survey), "", hint, "warning", code="daemonset-has-old-address")


def is_rewritten(survey: NodeSurvey, daemon_set: str) -> bool:
    """Return whether a step edits this DaemonSet."""
    edits = references_of(survey.cluster).edits
    return any((edit.resource, edit.name) == ("daemonsets.apps", daemon_set) for edit in edits)
