"""The topology of a lab cluster."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from ipaddress import ip_address, ip_interface, ip_network
from typing import Literal

from etcd_renumber.model.addresses import Address
from etcd_renumber.rehearsal.lab.addresses import first_free, last_free, strip_prefix, url_host
from etcd_renumber.rehearsal.subnets import prefix_length_of

Endpoint = Literal["lb", "vip", "kube-vip", "dns", "first", "none"]
# The etcd minor version that each Kubernetes minor version uses.
ETCD_VERSIONS = {"1.20": "3.4", "1.24": "3.5", "1.34": "3.6", "1.37": "3.7"}
GATEWAY = "lab_gateway"  # not a valid Node name, so no user's node can have it
VIP_PORT = 8443  # kube-apiserver has 6443 on the same nodes
VIP_PORTS = {"vip": VIP_PORT, "kube-vip": 6443}
NODE_FIELDS = ("nodes", "joining", "workers", "etcd_hosts")


@dataclass(frozen=True)
class NodeSpec:
    """A machine with the address on which it first boots and the address that a change will give it."""

    name: str
    old: Address
    new: Address


def moving_masters(first: int, last: int) -> tuple[NodeSpec, ...]:
    """Return master1, which moves from 192.168.100.10 to 192.168.110.10, and so on."""
    return tuple(
        NodeSpec(f"master{n}", ip_address(f"192.168.100.{9 + n}"), ip_address(f"192.168.110.{9 + n}"))
        for n in range(first, last + 1)
    )


def etcd_hosts(count: int = 3) -> tuple[NodeSpec, ...]:
    """Return the hosts of an external etcd: etcd1, which moves from 192.168.100.10 to 192.168.110.10, and so on."""
    return tuple(NodeSpec(n.name.replace("master", "etcd"), n.old, n.new) for n in moving_masters(1, count))


def worker(number: int, moves: bool = False) -> NodeSpec:
    """Return worker1, which stays on 192.168.100.51 or moves to 192.168.110.51, and so on."""
    old, new = (ip_address(f"192.168.{subnet}.50") + number for subnet in (100, 110))
    return NodeSpec(f"worker{number}", old, new if moves else old)


@dataclass(frozen=True)
class ClusterSpec:
    """A cluster.

    `nodes` are the control plane nodes. `joining` are prepared to become control plane nodes but have not joined.
    `etcd_hosts` run an external etcd. With `etcd_service`, etcd is a systemd service instead of a static pod.
    A machine in `nodes` or `workers` can be in `etcd_hosts` too; it needs `etcd_service`. `etcd_pods` names the hosts
    that keep the static pod in spite of that setting.

    `endpoint` is an external load balancer ("lb", with `name` and `port`), a VIP on keepalived with HAProxy ("vip"),
    a DNS name of the first node ("dns"), its address ("first"), or "none", which allows only one control plane node.
    "kube-vip" is a VIP without a load balancer, and needs an add-on.

    `new_vip` is the VIP after the change, if it moves.

    `dual_stack` gives the nodes, the pods and the Services IPv6 addresses too.

    `applications` adds MetalLB, an admission webhook, a name server and workloads that depend on the nodes' addresses.

    `addons` are directories with image archives and manifests. `network_plugin` is one that replaces flannel.
    Without `kube_proxy`, that plugin must provide the Services.

    `arguments` maps a component ("etcd", "kube-apiserver", "kubelet" and so on) to further flags, without dashes.
    `etcd` is a minor version such as "3.6". `docker` replaces containerd and needs a version before 1.24.
    """

    version: str = "1.34.3"
    nodes: tuple[NodeSpec, ...] = moving_masters(1, 3)
    joining: tuple[NodeSpec, ...] = ()
    endpoint: Endpoint = "lb"
    name: str = ""
    port: int = 6443
    node_ip: bool = True
    arguments: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    etcd: str = ""
    data_dir: str = "/var/lib/etcd"
    pods: str = "10.244.0.0/16"
    services: str = "10.96.0.0/12"
    workers: tuple[NodeSpec, ...] = ()
    etcd_hosts: tuple[NodeSpec, ...] = ()
    etcd_service: bool = False
    etcd_pods: tuple[str, ...] = ()
    docker: bool = False
    dual_stack: bool = False
    new_vip: str = ""
    applications: bool = False
    network_plugin: str = ""
    kube_proxy: bool = True
    addons: tuple[str, ...] = ()

    @property
    def members(self) -> tuple[NodeSpec, ...]:
        """The machines that run etcd at the start."""
        return self.etcd_hosts or self.nodes

    @property
    def has_own_etcd(self) -> bool:
        """Whether etcd is set up before `kubeadm init`, which then treats it as external."""
        return bool(self.etcd_hosts) or self.etcd_service

    @property
    def control_plane(self) -> tuple[NodeSpec, ...]:
        """The machines that run etcd, kube-apiserver or both at the start."""
        return tuple(dict.fromkeys((*self.etcd_hosts, *self.nodes)))

    @property
    def installed_machines(self) -> tuple[NodeSpec, ...]:
        """The machines that belong to the cluster at the start."""
        return tuple(node for node in self.machines if node not in self.joining)

    @property
    def minor(self) -> tuple[int, int]:
        """The Kubernetes minor version: (1, 34) for "1.34.3"."""
        major, minor, *_ = self.version.split(".")
        return int(major), int(minor)

    @property
    def etcd_minor(self) -> str:
        """The minor version of etcd, such as "3.6"."""
        return self.etcd or ETCD_VERSIONS["{}.{}".format(*self.minor)]

    @property
    def all_control_plane_nodes(self) -> tuple[NodeSpec, ...]:
        """The control plane nodes, including those that join later."""
        return (*self.nodes, *self.joining)

    @property
    def machines(self) -> tuple[NodeSpec, ...]:
        """Every machine except the gateway."""
        return tuple(dict.fromkeys((*self.all_control_plane_nodes, *self.workers, *self.etcd_hosts)))

    @property
    def endpoint_name(self) -> str:
        """The host in the control plane endpoint, or "" if there is no endpoint."""
        first = self.nodes[0]
        default = {
            "lb": "api.cluster.test",
            "vip": self.vip,
            "kube-vip": self.vip,
            "dns": f"{first.name}.cluster.test",
            "first": str(first.old),
            "none": "",
        }
        return self.name or default[self.endpoint]

    @property
    def control_plane_endpoint(self) -> str:
        """kubeadm's controlPlaneEndpoint as "HOST:PORT", or "" if there is none."""
        port = VIP_PORTS.get(self.endpoint, self.port)
        return f"{url_host(self.endpoint_name)}:{port}" if self.endpoint_name else ""

    @property
    def api_targets(self) -> tuple[list[str], int]:
        """The addresses at which a client outside the cluster tries the API, and the port."""
        if self.endpoint == "lb":
            return [strip_prefix(self.balancer[0])], self.port
        if self.endpoint in VIP_PORTS:
            return [self.vip, *filter(None, [self.new_vip])], VIP_PORTS[self.endpoint]
        return [str(self.nodes[0].old), str(self.nodes[0].new)], 6443

    @property
    def subnets(self) -> list[str]:
        """The subnets of all addresses, the old ones first."""
        addresses = [n.old for n in self.machines] + [n.new for n in self.machines]
        return list(dict.fromkeys(str(ip_network(f"{a}/{prefix_length_of(a)}", strict=False)) for a in addresses))

    @property
    def node_addresses(self) -> set[Address]:
        """The old and the new address of every machine."""
        return {address for node in self.machines for address in (node.old, node.new)}

    @property
    def gateways(self) -> list[str]:
        """The router's interface in each subnet: the first address that no node has."""
        return [first_free(subnet, self.node_addresses) for subnet in self.subnets]

    @property
    def balancer(self) -> list[str]:
        """The external load balancer's interface in each subnet: the last address that no node has."""
        return [last_free(subnet, self.node_addresses) for subnet in self.subnets]

    @property
    def vip(self) -> str:
        """The VIP: the fifth address of the first subnet, or the next one that is free."""
        taken = self.node_addresses | {ip_interface(self.gateways[0]).ip}
        return strip_prefix(first_free(self.subnets[0], taken, start=5))

    def as_installed(self) -> ClusterSpec:
        """Return the cluster without its new addresses, unless an external load balancer has them from the start."""
        if self.endpoint == "lb":
            return self
        unmoved = {key: tuple(NodeSpec(n.name, n.old, n.old) for n in getattr(self, key)) for key in NODE_FIELDS}
        return replace(self, new_vip="", **unmoved)  # type: ignore[arg-type]

    def host_names(self) -> dict[str, str]:
        """Return the names in /etc/hosts at the start, each with its address."""
        names = {n.name: str(n.old) for n in self.machines}
        if self.endpoint == "lb":
            names[self.endpoint_name] = strip_prefix(self.balancer[0])
        elif self.endpoint == "dns":
            names[self.endpoint_name] = str(self.nodes[0].old)
        return names


def to_json(spec: ClusterSpec) -> str:
    """Return the cluster as text. Equal clusters give equal text."""
    return json.dumps(asdict(spec), default=str, sort_keys=True)


def from_json(text: str) -> ClusterSpec:
    """Return the cluster that `to_json` has written."""
    fields = json.loads(text)
    for key in NODE_FIELDS:
        fields[key] = tuple(NodeSpec(n["name"], ip_address(n["old"]), ip_address(n["new"])) for n in fields[key])
    fields["addons"] = tuple(fields["addons"])
    fields["etcd_pods"] = tuple(fields["etcd_pods"])
    return ClusterSpec(**fields)
