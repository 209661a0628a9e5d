"""What a move of the whole cluster needs to know about each node, and about the cluster's add-ons.

planning/ derives these values from the mapping and the facts. change.json stores the nodes and the add-ons.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.endpoint_drivers import EndpointKind
from etcd_renumber.model.host_facts import Link

NetworkKind = Literal["netplan", "networkd", "networkmanager", "ifupdown"]
FileKind = Literal["hosts", "resolver", "etcd-backup"] | EndpointKind | NetworkKind

NETWORK_KINDS = ("netplan", "networkd", "networkmanager", "ifupdown")


@dataclass(frozen=True)
class ConfigFile:
    """A file that contains an address which moves. It may contain secrets, so its text stays on the host.

    `lines` are the lines with such an address. In them, "..." replaces every word that could be a secret.
    """

    kind: FileKind
    path: str
    sha256: str
    lines: tuple[str, ...] = ()


@dataclass(frozen=True)
class Node:
    """A server or a worker. `new` equals `old` if it keeps its address."""

    name: str  # as in the mapping
    node_name: str  # as in the API
    old: Address
    new: Address
    old_link: Link | None = None
    new_link: Link | None = None
    # Both gateways are set only if the default route must change.
    old_gateway: Address | None = None
    new_gateway: Address | None = None
    has_new_address: bool = False  # the host had it before the change
    old_stays: bool = False
    files: tuple[ConfigFile, ...] = ()
    name_servers: tuple[Address, ...] = ()  # before the change
    is_kubernetes_node: bool = True  # false for a host that only runs etcd

    @property
    def moves(self) -> bool:
        """Whether Kubernetes uses another address of this node after the change."""
        return self.old != self.new

    @property
    def gains_address(self) -> bool:
        """Whether the change adds the new address to the host."""
        return self.moves and not self.has_new_address

    @property
    def loses_address(self) -> bool:
        """Whether the change removes the old address from the host."""
        return self.moves and not self.old_stays

    def files_of(self, *kinds: str) -> list[ConfigFile]:
        """Return the files of these kinds."""
        return [file for file in self.files if file.kind in kinds]


@dataclass(frozen=True)
class PluginSetup:
    """How the network plugin is installed and configured."""

    mode: str = ""  # how it carries packets between the nodes, such as "VXLAN"
    installer: Literal["manifest", "operator"] = "manifest"
    switches_late: bool = False  # it finds a node's new address only when the old one is gone


@dataclass(frozen=True)
class Addons:
    """What runs in the cluster and depends on the nodes' addresses."""

    plugin: str = ""  # a name in plugins/registry.py; empty if there is no network plugin
    plugin_selector: str = ""  # the label of its pod on each node, such as "app=flannel"
    plugin_setup: PluginSetup = PluginSetup()
    kube_proxy_mode: Literal["", "iptables", "ipvs", "nftables"] = ""  # empty if there is no kube-proxy
    limits_node_ports: bool = False  # NodePorts do not answer on every address of a node
    node_port_addresses: tuple[str, ...] = ()  # kube-proxy's setting: subnets, or "primary"
    other_node_addresses: tuple[Address, ...] = ()  # InternalIPs of Nodes that are not in the mapping
    server_tls_bootstrap: bool = False  # kubelets request their serving certificates from the API
    oldest_kubelet: int | None = None  # its minor version, if those of all nodes are known
    external_endpoint: bool = False  # a load balancer or DNS name that no file on a node configures
    vip_managers: tuple[EndpointKind, ...] = ()  # also those whose VIP stays
    vip_daemon_set: str = ""  # "NAMESPACE/NAME", if it announces the VIP that moves
    service_address: Address | None = None  # of the Service `kubernetes`
    pods_with_node_address: tuple[str, ...] = ()  # "NAMESPACE/NAME" of pods that took it from the downward API
    ready_nodes: tuple[int, int] | None = None  # how many Nodes were Ready, and of how many; None in a recovery

    @property
    def switches_plugin_early(self) -> bool:
        """Whether the plugin can take a node's new address while the node still has the old one."""
        return bool(self.plugin_selector) and not self.plugin_setup.switches_late


@dataclass(frozen=True)
class NewVip:
    """What a VIP manager needs besides the address. The prefix "-" keeps that of the old VIP."""

    router_id: int
    prefix: str


@dataclass(frozen=True)
class NodePorts:
    """kube-proxy's nodePortAddresses over time. Without entries, kube-proxy uses the default of its mode."""

    before: tuple[str, ...]
    during: tuple[str, ...]
    after: tuple[str, ...]

    @property
    def known(self) -> tuple[str, ...]:
        """The entries that the setting has at any time."""
        return tuple(dict.fromkeys((*self.before, *self.during)))
