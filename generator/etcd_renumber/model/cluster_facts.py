"""What a control plane node read from the API when its facts were collected. These are lines of its host.txt.

A query that failed is not an empty result. Its field is None, which means "not checked".
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, fields
from datetime import timedelta
from ipaddress import IPv4Network, IPv6Network, ip_network
from typing import Any

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.fact_lines import FactLines, addresses_of, time_or_none

# Example: worker-1.example.com
OBJECT_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")
# Example: kube-system/kube-proxy-x7k2p
NAMESPACED_NAME = re.compile(rf"{OBJECT_NAME.pattern}/{OBJECT_NAME.pattern}")
# kubelet renews its Lease every 10 s. Its Node stays Ready for much longer after it has stopped.
OLDEST_LEASE = timedelta(seconds=25)


@dataclass(frozen=True)
class ApiNode:
    """A Node object."""

    name: str
    addresses: tuple[Address, ...]  # of type InternalIP
    is_ready: bool = True
    is_control_plane: bool = False
    provider: str = ""  # the scheme of its providerID, such as "aws"
    system: str = "linux"
    tunnels: tuple[Address, ...] = ()  # in the annotations of flannel and Calico


@dataclass(frozen=True)
class DaemonSet:
    """A DaemonSet of a network plugin, of kube-proxy or of kube-vip.

    Arguments and variables may contain secrets. Only those that select an address or a mode have their value.
    """

    name: str  # NAMESPACE/NAME
    label: str  # the label by which it was recognised, such as "app=flannel"
    images: tuple[str, ...] = ()  # of its containers, without init containers
    arguments: tuple[str, ...] = ()  # such as "--iface=eth0" and "--ip-masq"
    variables: tuple[tuple[str, str], ...] = ()  # such as ("IP_AUTODETECTION_METHOD", "first-found")

    @property
    def settings(self) -> list[str]:
        """The arguments, and each variable as NAME=VALUE."""
        return [*self.arguments, *(f"{name}={value}" for name, value in self.variables)]


@dataclass(frozen=True)
class KubeProxy:
    """The settings in kube-proxy's ConfigMap. All are empty if there is no such ConfigMap."""

    mode: str = ""  # empty means iptables
    node_port_addresses: tuple[str, ...] = ()  # subnets, or "primary"
    server: str = ""  # the URL in its kubeconfig


@dataclass(frozen=True)
class PodOnNode:
    """A pod that has not terminated, and its Node."""

    name: str  # NAMESPACE/NAME
    node: str


@dataclass(frozen=True)
class ClaimedVolume:
    """A PersistentVolume, and the workloads whose pods mount it."""

    name: str
    claim: str  # NAMESPACE/NAME
    users: tuple[str, ...]  # KIND/NAME, in the claim's namespace


@dataclass(frozen=True)
class ClusterFacts:
    """The results of all queries."""

    nodes: tuple[ApiNode, ...] | None = None
    daemon_sets: tuple[DaemonSet, ...] | None = None
    kube_proxy: KubeProxy | None = None
    control_plane_endpoint: str | None = None  # HOST[:PORT] from kubeadm's ConfigMap; empty if it has none
    cluster_info_server: str | None = None  # the URL that `kubeadm join` gets
    connected_nodes: frozenset[str] | None = None  # the Nodes whose kubelet has just renewed its Lease
    # These take status.hostIP, or status.podIP on the host network, from the downward API.
    pods_with_node_address: tuple[PodOnNode, ...] | None = None
    rook_on_host_network: tuple[PodOnNode, ...] | None = None  # Ceph monitors and OSDs
    ovn_central: tuple[PodOnNode, ...] | None = None  # Kube-OVN's databases
    # The network plugin's ranges for pods, and the parts of them that it has given to nodes.
    pod_pools: tuple[IPv4Network | IPv6Network, ...] | None = None
    pod_blocks: tuple[IPv4Network | IPv6Network, ...] | None = None
    volumes: tuple[ClaimedVolume, ...] | None = None


def parse_cluster_facts(lines: FactLines) -> ClusterFacts:
    """Read the results of the queries that have a line `checked`."""
    checked = lines.values("checked")
    if not checked:
        return ClusterFacts()
    has_pods = "pods" in checked
    # In a large cluster, only the pods of Rook and Kube-OVN are listed.
    has_labelled_pods = has_pods or "labelled-pods" in checked
    has_all_claim_users = has_pods and "claim-user" not in dict(lines.pairs("not-checked"))
    return ClusterFacts(
        nodes=_nodes(lines) if "nodes" in checked else None,
        daemon_sets=_daemon_sets(lines) if "daemonsets" in checked else None,
        kube_proxy=_kube_proxy(lines) if "kube-proxy" in checked else None,
        control_plane_endpoint=lines.value("endpoint") if "kubeadm-config" in checked else None,
        cluster_info_server=lines.value("cluster-info-server") if "cluster-info" in checked else None,
        connected_nodes=_connected_nodes(lines) if "leases" in checked else None,
        pods_with_node_address=_pods(lines, "pod-with-node-address") if has_pods else None,
        rook_on_host_network=_pods(lines, "rook-on-host-network") if has_labelled_pods else None,
        ovn_central=_pods(lines, "ovn-central") if has_labelled_pods else None,
        pod_pools=_subnets(lines, "pod-pool") if "pod-pools" in checked else None,
        pod_blocks=_subnets(lines, "pod-block") if "pod-blocks" in checked else None,
        volumes=_volumes(lines) if has_all_claim_users and "volumes" in checked else None,
    )


def merge_cluster_facts(results: Iterable[ClusterFacts]) -> ClusterFacts:
    """Return the first result of each query, from several control plane nodes."""
    values: dict[str, Any] = {}
    for result in results:
        for field in fields(result):
            value = getattr(result, field.name)
            if value is not None:
                values.setdefault(field.name, value)
    return ClusterFacts(**values)


def _nodes(lines: FactLines) -> tuple[ApiNode, ...]:
    tunnels = dict(lines.pairs("tunnel"))
    return tuple(
        ApiNode(
            name,
            addresses_of(addresses),
            is_ready=ready == "True",
            is_control_plane=role == "control-plane",
            provider=provider,
            system=system or "linux",
            tunnels=addresses_of(tunnels.get(name, "")),
        )
        for name, addresses, ready, role, provider, system in lines.rows("node", 6)
        if OBJECT_NAME.fullmatch(name)
    )


def _connected_nodes(lines: FactLines) -> frozenset[str] | None:
    now = time_or_none(lines.value("leases-read"))
    if now is None:
        return None
    renewals = ((name, time_or_none(time)) for name, time in lines.pairs("lease"))
    return frozenset(name for name, time in renewals if time and now - time <= OLDEST_LEASE)


def _daemon_sets(lines: FactLines) -> tuple[DaemonSet, ...]:
    images, arguments, variables = lines.grouped("image", 2), lines.grouped("argument", 2), lines.grouped("variable", 3)
    return tuple(
        DaemonSet(
            name,
            label,
            tuple(image for _, image in images[name]),
            tuple(argument for _, argument in arguments[name]),
            tuple((variable, value) for _, variable, value in variables[name]),
        )
        for name, label in lines.pairs("daemonset")
        if NAMESPACED_NAME.fullmatch(name)
    )


def _kube_proxy(lines: FactLines) -> KubeProxy:
    return KubeProxy(
        lines.value("kube-proxy-mode"), lines.values("node-port-address"), lines.value("kube-proxy-server")
    )


def _volumes(lines: FactLines) -> tuple[ClaimedVolume, ...]:
    users = lines.grouped("claim-user", 2)
    return tuple(
        ClaimedVolume(name, claim, tuple(sorted({user for _, user in users[claim]})))
        for name, claim in lines.pairs("volume-claim")
    )


def _pods(lines: FactLines, kind: str) -> tuple[PodOnNode, ...]:
    pairs = dict.fromkeys(lines.pairs(kind))
    return tuple(PodOnNode(name, node) for name, node in pairs if NAMESPACED_NAME.fullmatch(name))


def _subnets(lines: FactLines, kind: str) -> tuple[IPv4Network | IPv6Network, ...]:
    subnets = []
    for text in lines.values(kind):
        with suppress(ValueError):
            subnets.append(ip_network(text, strict=False))
    return tuple(subnets)
