"""Fills a host's names and addresses into the texts that a phase or action declares."""

from __future__ import annotations

from collections.abc import Sequence

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change
from etcd_renumber.model.endpoint_drivers import VIP_KINDS, drivers_of
from etcd_renumber.model.host_facts import Link
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.nodes import Node
from etcd_renumber.render.markdown import join_names

AFTER_ROLLBACK = (
    "<br>Your ssh session must not use it. "
    "If `move` has run on this host, even partly, restart kubelet and the network plugin's pod right afterwards."
)


# In place of a host's name, for a text that applies to all workers.
SEVERAL_HOSTS = ""

CONFIRMS_REMOVAL = "Run this in a new ssh session. It stops the timer, and saves the removal for the next boot. "

PLACEHOLDERS = {
    "host": "the node",
    "old": "the old address",
    "new": "the new address",
    "old_cidr": "OLD/PREFIX dev INTERFACE",
    "new_cidr": "NEW/PREFIX dev INTERFACE",
    "new_gateway": "the new gateway",
    "new_names": "the new addresses",
}


def fill(text: str, change: Change, host: str) -> str:
    """Return the text with the values of this host. Texts for workers and API servers have no fields."""
    if change.cluster.mapping.moves_cluster:
        workers = (worker.name for worker in change.cluster.mapping.workers)
        return fill_for_nodes(text, change, [host] if host else list(workers), by_name=bool(host))
    member = next((member for member in change.cluster.mapping.members if member.name == host), None)
    if member is None or "{" not in text:
        return text
    network = change.cluster.network(host)
    return text.format(
        host=host,
        old=member.old,
        new=member.new,
        old_cidr=_address_arguments(member.old, network.old_link),
        new_cidr=_address_arguments(member.new, network.new_link),
        services="etcd" if change.topology.external_etcd else "etcd, the Kubernetes control plane and kubelet",
        after_rollback="" if change.topology.external_etcd else AFTER_ROLLBACK,
        references=_references(change),
    )


def fill_for_nodes(text: str, change: Change, hosts: Sequence[str], by_name: bool) -> str:
    """Return the text for these nodes in a move of the whole cluster. `by_name` gives the first node's own values."""
    nodes = [change.cluster.nodes[host] for host in hosts]
    own = _own_fields(change, nodes[0]) if by_name else PLACEHOLDERS
    return text.format(**own, **_shared_fields(change, nodes))


def snapshot_hosts(change: Change, member: Member) -> list[str]:
    """Return the hosts that may take this member's snapshot. The first one that is not left out takes it."""
    mapping = change.cluster.mapping
    if "snapshots" not in change.method.keys or mapping.snapshots == "none" or member not in mapping.moving_members:
        return []
    if mapping.snapshots == "each":
        return [member.name]
    return [other.name for other in mapping.members if not other.stays]


def _shared_fields(change: Change, nodes: Sequence[Node]) -> dict[str, str]:
    """Return the fields that name what a phase does on any of these nodes."""
    addons = change.cluster.addons
    api_address = change.cluster.mapping.api_address
    kinds = {file.kind for node in nodes for file in node.files}
    moves_vip = api_address if kinds & set(VIP_KINDS) else None
    restarts_late = addons.plugin_selector and not addons.switches_plugin_early
    moves = any(node.moves for node in nodes)
    restarted = ["kubelet"]
    if addons.kube_proxy_mode and (moves or change.topology.moves_api):
        restarted.append("kube-proxy")
    if addons.switches_plugin_early and moves:
        restarted.append("the network plugin")
    roles = change.roles_of(nodes[0].name)
    services = {"etcd": roles.member, "the Kubernetes control plane": roles.control_plane, "kubelet": roles.node}
    switches = f"Restarts {join_names(restarted)} with the new addresses. Workload pods keep running."
    return {
        "services": join_names([name for name, runs in services.items() if runs]),
        "switches": switches if roles.node else "Updates /etc/hosts and etcd's backup scripts. Nothing restarts.",
        "endpoint_programs": join_names([driver.title for driver in drivers_of(kinds)]),
        "new_vip": f" The VIP {moves_vip.new} comes up beside the old one." if moves_vip else "",
        "old_vip": f" Clients of the VIP {moves_vip.old} are cut off." if moves_vip else "",
        "confirms_removal": CONFIRMS_REMOVAL if change.topology.automates_network else "",
        "late_plugin": ", restarts the network plugin" if restarts_late and roles.node else "",
    }


def _own_fields(change: Change, node: Node) -> dict[str, str]:
    api_address = change.cluster.mapping.api_address if change.roles_of(node.name).control_plane else None
    new_names = [*([node.new] if node.moves else []), *([api_address.new] if api_address else [])]
    return {
        "host": node.name,
        "old": str(node.old),
        "new": str(node.new),
        "old_cidr": _address_arguments(node.old, node.old_link),
        "new_cidr": _address_arguments(node.new, node.new_link),
        "new_gateway": str(node.new_gateway),
        "new_names": " and ".join(map(str, new_names)),
    }


def _address_arguments(address: Address, link: Link | None) -> str:
    return f"{address}/{link.prefix} dev {link.interface}" if link else f"{address}/PREFIX dev INTERFACE"


def _references(change: Change) -> str:
    if change.topology.external_etcd:
        return "clients of etcd, and routes"
    places = ["load balancers", "DNS", "kubeconfigs", "routes"]
    if not change.topology.updates_configmaps:
        places.insert(0, "kubeadm's ConfigMaps")
    return ", ".join(places)
