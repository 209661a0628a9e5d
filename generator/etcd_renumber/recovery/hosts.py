"""The nodes that `recover` has reached. A node is identified by its certificates, never by its address."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from etcd_renumber.inputs.collect import THIS_MACHINE, Files, about_of, flags_of_api_server, flags_of_etcd
from etcd_renumber.manifests.apiserver import address_of, servers_in_flags
from etcd_renumber.model.addresses import Address, url_of
from etcd_renumber.model.change import Facts
from etcd_renumber.model.cluster_facts import ClusterFacts, merge_cluster_facts
from etcd_renumber.model.endpoint_drivers import VIP_KINDS
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.host_facts import HostFacts, Interface
from etcd_renumber.model.roles import Roles
from etcd_renumber.plugins.registry import PLUGIN_DEVICES

# The devices of network plugins, container runtimes and local virtual machines. Examples: flannel.1 and br-0a1b2c3d4e5f
POD_DEVICE = re.compile(
    r"cni.*|kube-.*|nodelocaldns|docker.*|podman.*|br-[0-9a-f]{12}|virbr.*|lx[cd]br.*|" + PLUGIN_DEVICES
)


@dataclass(frozen=True, eq=False)
class SurveyedHost:
    """A machine and its facts. `target` is [USER@]HOST, or THIS_MACHINE."""

    target: str
    files: Files

    @cached_property
    def about(self) -> HostFacts:
        """The parsed host.txt of this host."""
        return about_of(self.files)

    @cached_property
    def etcd_flags(self) -> Mapping[str, str]:
        """The flags of its etcd. A worker has none."""
        return flags_of_etcd(self.files)

    @cached_property
    def facts(self) -> Facts:
        """Its manifests and host.txt, without the validation that a plan needs."""
        paths = (path for path in self.files if path.startswith("manifests/"))
        manifests = {Path(path).name: self.files[path].decode(errors="replace") for path in paths}
        return Facts(self.name, Path(self.name), manifests, about=self.about)

    @cached_property
    def api_flags(self) -> Mapping[str, str]:
        """The flags of its kube-apiserver, if it has one."""
        return flags_of_api_server(self.files)

    @property
    def roles(self) -> Roles:
        """What runs on it."""
        return Roles(self.is_member, self.about.role == "control-plane", self.about.is_kubernetes_node)

    @property
    def identity(self) -> str:
        """A name that is unique in the cluster. Hosts that are not Nodes can share a host name."""
        return f"the Node {self.about.node_name}" if self.roles.node else f"the member {self.name}"

    def belongs_to(self, control_plane_node: SurveyedHost) -> bool:
        """Return whether it has the Kubernetes CA of that node or, if it is not a Node, the same CA for etcd."""
        own, other = self.about.state, control_plane_node.about.state
        if self.roles.node and control_plane_node.roles.node:
            return own.cluster_ca == other.cluster_ca
        return bool(own.etcd_ca) and own.etcd_ca == other.etcd_ca

    @property
    def is_member(self) -> bool:
        """Whether it has an etcd member."""
        return bool(self.etcd_flags.get("name"))

    @property
    def name(self) -> str:
        """The name of its member, or else of its Node."""
        return self.etcd_flags.get("name") or self.about.node_name

    @property
    def place(self) -> str:
        """The name of this host in messages."""
        return "this machine" if self.target == THIS_MACHINE else self.target

    @property
    def remote_etcd_addresses(self) -> list[Address]:
        """The addresses in --etcd-servers, if it has no member of its own."""
        addresses = map(address_of, () if self.is_member else servers_in_flags(self.api_flags))
        return [address for address in addresses if address and not address.is_loopback]

    @property
    def server_address(self) -> Address | None:
        """The address with which its etcd, or else its kube-apiserver, is configured."""
        if not self.is_member:
            advertised = address_or_none(self.api_flags.get("advertise-address", ""))
            return None if advertised is None or advertised.is_unspecified else advertised
        return url_of(self.etcd_flags.get("initial-advertise-peer-urls", "").partition(",")[0]).address


@dataclass(frozen=True)
class MissingNode:
    """A member or a Node that was not reached. `address` is the last one that the cluster knows."""

    name: str
    address: Address | None
    is_member: bool
    # Whether its kubelet renews its Lease.
    is_connected: bool = False
    is_control_plane: bool = False


@dataclass(frozen=True)
class RecoverySurvey:
    """The hosts of one cluster. There is at least one control plane node, and those come first.

    `chosen` are the addresses that the user has chosen for nodes with several. `deferred` are former addresses of the
    API that a running recovery still has to replace in cluster-info and kubeadm-config.
    """

    hosts: tuple[SurveyedHost, ...]
    chosen: frozenset[Address] = frozenset()
    deferred: frozenset[Address] = frozenset()

    @cached_property
    def members(self) -> tuple[SurveyedHost, ...]:
        """The hosts with an etcd member."""
        return tuple(host for host in self.hosts if host.is_member)

    @cached_property
    def control_plane(self) -> tuple[SurveyedHost, ...]:
        """The hosts with kube-apiserver."""
        return tuple(host for host in self.hosts if host.roles.control_plane)

    @cached_property
    def servers(self) -> tuple[SurveyedHost, ...]:
        """The hosts with etcd, kube-apiserver or both."""
        return tuple(host for host in self.hosts if host.roles.server)

    @property
    def login(self) -> str:
        """The SSH target whose user also logs in on further nodes, or "" for the default user."""
        return next((host.target for host in self.hosts if host.target != THIS_MACHINE), "")

    @cached_property
    def api(self) -> ClusterFacts:
        """What the control plane has read from the API. All of it is None if the API is down."""
        return merge_cluster_facts(host.about.cluster for host in self.control_plane)

    @cached_property
    def version(self) -> int:
        """The cluster's IP version."""
        address = (self.members or self.servers)[0].server_address
        return address.version if address else 4

    @cached_property
    def vips(self) -> frozenset[Address]:
        """The addresses that keepalived or kube-vip is configured to announce."""
        return frozenset(vip for host in self.hosts for vip, _ in host.about.vips)

    @cached_property
    def node_addresses(self) -> frozenset[Address]:
        """Every address that a host has now, and those of the Nodes that were not reached."""
        on_hosts = (interface.ip for host in self.hosts for interface, _ in self.interfaces_of(host))
        return frozenset((*on_hosts, *(node.address for node in self.missing if node.address and node.is_connected)))

    @cached_property
    def registered(self) -> dict[str, list[Address]]:
        """The addresses of each member, as a running etcd lists them, or else as the databases contain them."""
        running = [pair for member in self.members for pair in member.about.members]
        stored = [pair for member in self.members for pair in member.about.state.stored_members]
        addresses: dict[str, list[Address]] = {}
        for name, url in running or stored:
            known = addresses.setdefault(name, [])
            address = url_of(url).address
            if address and address not in known:
                known.append(address)
        return addresses

    @cached_property
    def missing(self) -> tuple[MissingNode, ...]:
        """The members and the Nodes that are not among the hosts."""
        reached_names = {name for host in self.hosts for name in (host.name, host.about.node_name)}
        nodes = {node.name: node for node in self.api.nodes or () if node.name not in reached_names}
        missing_nodes = []
        for name, addresses in self.registered.items():
            if not name or name in reached_names:
                continue
            # KubeKey and Kubespray do not name a member like its Node.
            at_address = (node.name for node in nodes.values() if set(node.addresses) & set(addresses))
            node_name = name if name in nodes else next(at_address, name)
            nodes.pop(node_name, None)
            missing_nodes.append(MissingNode(name, next(iter(addresses), None), True, self.is_connected(node_name)))
        for node in nodes.values():
            address = next((ip for ip in node.addresses if ip.version == self.version), None)
            missing_nodes.append(
                MissingNode(node.name, address, False, self.is_connected(node.name), node.is_control_plane)
            )
        return tuple(missing_nodes)

    @cached_property
    def _unconfigured_vips(self) -> frozenset[Address]:
        """The servers in kubeconfigs that look like a VIP on some host, although no known file has them."""
        servers: set[Address | None] = set()
        of_nodes = {address for addresses in self.registered.values() for address in addresses}
        of_nodes.update(host.server_address for host in self.servers if host.server_address)
        added = set()
        for about in (host.about for host in self.hosts):
            servers.update(url_of(server).address for _, server in about.servers)
            servers.update(address for _, addresses in about.server_names for address in addresses)
            of_nodes.update(about.state.configured_node_ips)
            has_manager = any(program.kind in VIP_KINDS for program in about.endpoint.unknown)
            first: dict[tuple[str, int], Interface] = {}
            # The kernel lists the oldest IPv4 address of a device first, and the oldest IPv6 address last.
            for interface, device in about.interfaces if self.version == 4 else reversed(about.interfaces):
                is_additional = first.setdefault((device, interface.version), interface) != interface
                if is_additional and (has_manager or interface.network.num_addresses == 1):
                    added.add(interface.ip)
        return frozenset(added.intersection(servers) - of_nodes)

    def is_connected(self, node_name: str) -> bool:
        """Return whether this Node's kubelet is known to reach the API."""
        return node_name in (self.api.connected_nodes or ())

    def interfaces_of(self, host: SurveyedHost) -> list[tuple[Interface, str]]:
        """Return the addresses that could be this node's own, each with its device."""
        excluded = {*self.vips, *self._unconfigured_vips, *host.about.state.reconnect_addresses}
        return [
            (interface, device)
            for interface, device in host.about.interfaces
            if interface.version == self.version and interface.ip not in excluded and not POD_DEVICE.fullmatch(device)
        ]
