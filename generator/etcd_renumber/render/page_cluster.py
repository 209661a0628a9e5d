"""What RUNBOOK.md reports about a move of the whole cluster, apart from its steps."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.application_checks import ApplicationCheck, application_checks
from etcd_renumber.model.change import Change
from etcd_renumber.model.endpoint_drivers import EndpointDriver, drivers_of
from etcd_renumber.model.name_servers import NameServerUse, affected_name_servers
from etcd_renumber.model.nodes import Addons, Node
from etcd_renumber.plugins.registry import PLUGINS_BY_NAME
from etcd_renumber.render.markdown import escape_cell, escape_text, join_names
from etcd_renumber.render.page_applications import Applications, affected_applications, old_address_filter
from etcd_renumber.render.page_batches import Batch, batches_of
from etcd_renumber.render.page_files import ShownFile, shown_files

MAX_WORKERS = 20  # in the table of addresses
MAX_PODS = 20

# Estimated seconds for one batch. `move` takes what it takes in a change of the members alone.
SECONDS = {"preflight": 35, "switch": 15, "check-references": 20, "release": 10, "finish": 15, "verify-cluster": 45}
SECONDS_OF_OTHER_STEPS = 5


@dataclass(frozen=True)
class ClusterMove:
    """The values of pages/runbook/whole_cluster.md.j2."""

    title: str
    subjects: str  # such as "3 of 3 control plane nodes and the API's address"
    nodes: list[Node]
    moving: list[Node]
    leaving: list[Node]  # lose their old address
    shown_nodes: list[Node]
    gateways: list[tuple[Address | None, Address | None, int]]  # old, new, and the number of nodes
    name_servers: list[NameServerUse]
    addons: Addons
    plugin: str
    plugin_ports: str
    plugin_page: str  # the template with the macros impact, changes and preparations
    plugin_is_tested: bool
    pods: str
    checks: list[ApplicationCheck]
    vip_managers: list[EndpointDriver]
    endpoint_drivers: list[EndpointDriver]  # whose files change
    router_id: int  # of the new VIP
    files: list[ShownFile]
    files_left_out: int
    switch_batch: int  # the most nodes that restart kubelet at once
    network_reload: str  # such as "restarts systemd-networkd"; empty if no network manager is reloaded
    reload_batch: int  # the most nodes that do so at once
    shared_interfaces: str  # those that have a node's old and its new address at the same time
    minutes: dict[str, int]  # by stage
    applications: Applications
    old_address_filter: str
    application_owner: str
    network_owner: str


def cluster_move(change: Change, durations: Mapping[str, float]) -> ClusterMove:
    """Return the values for this change."""
    mapping = change.cluster.mapping
    addons = change.cluster.addons
    plugin = PLUGINS_BY_NAME[addons.plugin]
    nodes = list(change.cluster.nodes.values())
    size = len(mapping.servers)
    moving = [node for node in nodes if node.moves]
    batches = batches_of(change.order)
    seconds = {**SECONDS, "move": durations["member"]}
    gateways = Counter((node.old_gateway, node.new_gateway) for node in nodes if node.new_gateway)
    files, files_left_out = shown_files(change)
    return ClusterMove(
        title=_title(change, moving),
        subjects=_subjects(change),
        nodes=nodes,
        moving=moving,
        leaving=[node for node in nodes if node.loses_address],
        shown_nodes=nodes[:size] + _shown_workers(nodes[size:]),
        gateways=[(old, new, count) for (old, new), count in gateways.items()],
        name_servers=affected_name_servers(nodes, mapping),
        addons=addons,
        plugin=plugin.describe(addons.plugin_setup),
        plugin_ports=plugin.ports,
        plugin_page=f"pages/runbook/plugins/{plugin.page}.md.j2",
        plugin_is_tested=plugin.is_tested(addons.plugin_setup),
        pods=join_names(addons.pods_with_node_address, MAX_PODS),
        checks=application_checks(mapping),
        vip_managers=drivers_of(addons.vip_managers),
        endpoint_drivers=drivers_of({file.kind for node in nodes for file in node.files}),
        router_id=change.new_vip.router_id,
        files=files,
        files_left_out=files_left_out,
        switch_batch=_largest_batch(batches, "switch"),
        network_reload=_network_reload(moving) if change.topology.automates_network else "",
        reload_batch=min(_largest_batch(batches, "finish"), len(moving)),
        shared_interfaces=_shared_interfaces(moving),
        minutes=_minutes_by_stage(batches, seconds),
        applications=affected_applications(change.cluster.references),
        old_address_filter=old_address_filter(change),
        application_owner=_owner(mapping.contacts.get("applications")),
        network_owner=_owner(mapping.contacts.get("network")),
    )


def nodes_by_kind(change: Change) -> dict[str, list[Node]]:
    """Return the hosts by the noun for their main role."""
    kinds: dict[str, list[Node]] = {"control plane node": [], "worker": []}
    for node in change.cluster.nodes.values():
        roles = change.roles_of(node.name)
        noun = "control plane node" if roles.control_plane else "worker" if roles.node else "etcd host"
        kinds.setdefault(noun, []).append(node)
    return kinds


def _owner(contact: str | None) -> str:
    return escape_cell(escape_text(contact)) if contact else "The operator"


def _minutes_by_stage(batches: list[Batch], seconds: Mapping[str, float]) -> dict[str, int]:
    totals: dict[str, float] = defaultdict(float)
    for first, *_ in batches:
        totals[first.stage] += seconds.get(first.phase, SECONDS_OF_OTHER_STEPS)
    return {stage: math.ceil(total / 60) for stage, total in totals.items()}


def _largest_batch(batches: list[Batch], phase: str) -> int:
    return max((len(batch) for batch in batches if batch[0].phase == phase), default=0)


def _network_reload(nodes: list[Node]) -> str:
    """Describe how the nodes' network managers are reloaded. netplan can use either one, and ifupdown has no daemon."""
    reloads = {"networkd": "restarts systemd-networkd", "networkmanager": "has NetworkManager reapply its profile"}
    return " or ".join(text for kind, text in reloads.items() if any(node.files_of(kind, "netplan") for node in nodes))


def _shared_interfaces(nodes: list[Node]) -> str:
    links = ((node.old_link, node.new_link) for node in nodes)
    return join_names(sorted({old.interface for old, new in links if old and new and old.interface == new.interface}))


def _title(change: Change, moving: list[Node]) -> str:
    if not moving:
        return "the API"
    return "the nodes" if len(moving) == len(change.cluster.nodes) else "some nodes"


def _subjects(change: Change) -> str:
    subjects = []
    for noun, nodes in nodes_by_kind(change).items():
        if count := sum(node.moves for node in nodes):
            subjects.append(f"{count:,} of {len(nodes):,} {noun}{'s' * (len(nodes) > 1)}")
    return join_names([*subjects, *(["the API's endpoint"] if change.cluster.mapping.api_address else [])])


def _shown_workers(workers: list[Node]) -> list[Node]:
    """Return all workers, or the first of those that move."""
    return workers if len(workers) <= MAX_WORKERS else [node for node in workers if node.moves][:MAX_WORKERS]
