"""Fills a host's names and addresses into the texts that a phase or action declares."""

from __future__ import annotations

from etcd_renumber.model.about_host import Link
from etcd_renumber.model.change import Address, Change, Member

AFTER_ROLLBACK = (
    "<br>Your ssh session must not use it. "
    "If its `move` had begun, then at once restart kubelet and the network plugin's pod."
)


# In place of a host's name, for a text that applies to several nodes.
SEVERAL_HOSTS = ""


def fill(text: str, change: Change, host: str) -> str:
    """Return the text with the values of this host. Texts for workers and API servers have no fields."""
    if change.cluster.mapping.moves_cluster:
        return text.format(**_cluster_fields(change, host))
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


def snapshot_hosts(change: Change, member: Member) -> list[str]:
    """Return the hosts of which the first one that is not left out takes this member's snapshot."""
    mapping = change.cluster.mapping
    if "snapshots" not in change.method.keys or mapping.snapshots == "none" or member.stays:
        return []
    if mapping.snapshots == "each":
        return [member.name]
    return [other.name for other in mapping.members if not other.stays]


def _cluster_fields(change: Change, host: str) -> dict[str, object]:
    """Return the fields for one node in a move of the whole cluster, or for SEVERAL_HOSTS."""
    addons, api_address = change.cluster.addons, change.cluster.mapping.api_address
    node = change.cluster.nodes.get(host)
    switched = ["kubelet", "kubeconfigs"]
    if addons.kube_proxy_mode:
        switched.append("kube-proxy")
    if addons.switches_plugin_early and (node is None or node.moves):
        switched.append("the network plugin")
    shared = {
        "services": "etcd, the Kubernetes control plane and kubelet",
        "switched": f"{', '.join(switched[:-1])} and {switched[-1]}",
    }
    if node is None:
        return {
            **shared,
            "host": "the node",
            "old": "the old address",
            "new": "the new address",
            "old_cidr": "OLD/PREFIX dev INTERFACE",
            "new_cidr": "NEW/PREFIX dev INTERFACE",
            "new_gateway": "the new gateway",
            "new_names": "the new addresses",
        }
    new_names = [*([node.new] if node.moves else []), *([api_address.new] if api_address else [])]
    return {
        **shared,
        "host": host,
        "old": node.old,
        "new": node.new,
        "old_cidr": _address_arguments(node.old, node.old_link),
        "new_cidr": _address_arguments(node.new, node.new_link),
        "new_gateway": node.new_gateway,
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
