"""Fills a host's names and addresses into the texts that a phase or action declares."""

from __future__ import annotations

from etcd_renumber.model.about_host import Link
from etcd_renumber.model.change import Address, Change, Member

AFTER_ROLLBACK = (
    "<br>Your ssh session must not use it. "
    "If its `move` had begun, then at once restart kubelet and the network plugin's pod."
)


def fill(text: str, change: Change, host: str) -> str:
    """Return the text with the values of this host. Texts for workers and API servers have no fields."""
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


def _address_arguments(address: Address, link: Link | None) -> str:
    return f"{address}/{link.prefix} dev {link.interface}" if link else f"{address}/PREFIX dev INTERFACE"


def _references(change: Change) -> str:
    if change.topology.external_etcd:
        return "clients of etcd, and routes"
    places = ["load balancers", "DNS", "kubeconfigs", "routes"]
    if not change.topology.updates_configmaps:
        places.insert(0, "kubeadm's ConfigMaps")
    return ", ".join(places)
