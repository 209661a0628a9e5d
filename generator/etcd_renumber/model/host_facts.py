"""What a host reported about itself when its facts were collected: host.txt."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from ipaddress import IPv4Interface, IPv6Interface, ip_interface
from itertools import pairwise

from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.cluster_facts import OBJECT_NAME, ClusterFacts, parse_cluster_facts
from etcd_renumber.model.endpoint_facts import EndpointFacts, parse_endpoint_facts
from etcd_renumber.model.fact_lines import FactLines, address_or_none, addresses_of, printable, time_or_none
from etcd_renumber.model.node_state import NodeState, parse_node_state
from etcd_renumber.model.references import ReferenceFacts, parse_reference_facts

INTERFACE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:-]{0,14}")
# An absolute path of printable ASCII characters, without spaces and without "..". Example: /etc/netplan/50-a.yaml
FILE_PATH = re.compile(r"(?:/(?!\.\.(?:/|$))[!-.0-~]+)+")
# Example: IP Address:192.0.2.1
IP_SAN = re.compile(r"IP Address:([0-9A-Fa-f.:]+)")
SHA256 = re.compile(r"[0-9a-f]{64}")

Interface = IPv4Interface | IPv6Interface


@dataclass(frozen=True)
class Link:
    """The prefix length and the interface with which `ip address` adds or deletes an address."""

    prefix: int
    interface: str


@dataclass(frozen=True)
class DefaultRoute:
    """A default route with one gateway."""

    gateway: Address
    interface: str
    source: Address | None = None
    protocol: str = ""  # such as "static", "dhcp" or "ra"


@dataclass(frozen=True)
class HostFile:
    """A configuration file that is in use. It may contain secrets, so its text stays on the host.

    `lines` are all its lines with an address, without comments. "..." replaces every word that could be a secret.
    A file of keepalived also has its lines with `virtual_router_id` and `unicast_peer`.
    """

    kind: str  # a FileKind of model/nodes.py
    path: str
    sha256: str
    lines: tuple[str, ...] = ()


@dataclass(frozen=True)
class HostFacts:
    """The facts of one host. A field has its default if the host did not report it, as older releases do not."""

    collected: datetime | None = None
    kubelet: str = ""  # its version
    addresses: tuple[tuple[Interface, bool], ...] = ()  # each address, and whether it is a lease (DHCP or SLAAC)
    resolves: str = ""  # the addresses of its own name
    has_ca_key: bool = True
    free: int = 0  # KiB in /var/lib
    data: int = 0  # KiB of etcd's database
    networks: tuple[tuple[str, str], ...] = ()  # (address, any network configuration file that contains it)
    etcd: str = ""  # its version
    reached: str = ""  # the address at which ssh arrived
    servers: tuple[tuple[str, str], ...] = ()  # (kubeconfig, URL)
    members: tuple[tuple[str, str], ...] = ()  # (name, peer URL), as registered in its etcd
    callers: tuple[Address, ...] = ()  # the clients of its etcd
    certificates: tuple[tuple[str, tuple[Address, ...]], ...] = ()  # (path, IP SANs), if the names could be read
    virtual: tuple[tuple[str, str], ...] = ()  # (address, file) of keepalived, even if that file is not in use
    interfaces: tuple[tuple[Interface, str], ...] = ()  # each address, with its interface's name

    role: str = ""  # "control-plane", "etcd" or "worker". Older releases report neither this nor most fields below.
    node_name: str = ""  # the name of its Node
    node_ips: tuple[Address, ...] = ()  # kubelet's --node-ip
    lacks_node_ip: bool = False  # kubelet is known to have no --node-ip with an address
    kubelet_address: Address | None = None  # the address on which kubelet listens, if it is configured
    certificate_addresses: tuple[Address, ...] = ()  # the IP SANs of etcd and kube-apiserver
    cloud_provider: str = ""  # kubelet's --cloud-provider
    server_tls_bootstrap: bool = False
    cni: str = ""  # the first plugin type in the CNI configuration that the runtime uses, such as "flannel"
    vxlan_devices: tuple[str, ...] = ()
    runs_kube_proxy: bool = False
    default_routes: tuple[DefaultRoute, ...] = ()  # the preferred one first
    routes: tuple[str, ...] = ()  # lines of `ip route`
    routing_rules: tuple[str, ...] = ()  # such as "from 192.0.2.0/24 lookup 102"
    name_servers: tuple[Address, ...] = ()  # without a resolver on a loopback address
    # (interface, manager). The manager is a NetworkKind of model/nodes.py, "network-scripts", "wicked" or "unknown".
    managers: tuple[tuple[str, str], ...] = ()
    # (address, the gateway if it changes too, why the runbook could not replace them in the network's files)
    edit_obstacles: tuple[tuple[Address | None, Address | None, str], ...] = ()
    # (interface, whether other programs use IPv6 on it), if each router advertisement restores its profile
    enforced_profiles: tuple[tuple[str, bool], ...] = ()
    read_only_files: tuple[str, ...] = ()  # of the resolver
    cloud_init_network: tuple[str, ...] = ()  # the network configuration files that cloud-init may write at any boot
    cloud_init_per_instance: tuple[str, ...] = ()  # those that it writes only if the instance ID changes
    vagrant_files: tuple[str, ...] = ()  # those that `vagrant up` writes again
    cloud_init_hosts: bool = False  # cloud-init writes /etc/hosts at every boot
    # (program, how it runs) for haproxy, nginx, keepalived and kube-vip: "service", "static-pod" or "in-container".
    programs: tuple[tuple[str, str], ...] = ()
    vips: tuple[tuple[Address, str], ...] = ()  # (address, file) of a keepalived or kube-vip that is in use
    server_names: tuple[tuple[str, tuple[Address, ...]], ...] = ()  # each name in a kubeconfig, and its addresses
    files: tuple[HostFile, ...] = ()
    # (kind, path) of files with spaces or control characters in the path
    refused_files: tuple[tuple[str, str], ...] = ()
    not_checked: tuple[tuple[str, str], ...] = ()  # (query, reason)
    cluster: ClusterFacts = field(default_factory=ClusterFacts)
    endpoint: EndpointFacts = field(default_factory=EndpointFacts)
    state: NodeState = field(default_factory=NodeState)
    references: ReferenceFacts = field(default_factory=ReferenceFacts)

    @property
    def is_kubernetes_node(self) -> bool:
        """Whether its kubelet belongs to a cluster. A host of external etcd has none, or a standalone one."""
        return self.role != "etcd" or any(path.endswith("/kubelet.conf") for path, _ in self.servers)

    def interface_of(self, address: Address) -> tuple[Interface, str] | None:
        """Return this address with its prefix, and the name of its interface, if the host has it."""
        return next(((own, name) for own, name in self.interfaces if own.ip == address), None)

    def is_leased(self, address: Address) -> bool:
        """Return whether the host has this address from DHCP or SLAAC."""
        return any(is_lease and own.ip == address for own, is_lease in self.addresses)

    def manager_of(self, address: Address) -> str:
        """Return the program that configures the interface with this address, or "unknown"."""
        assigned = self.interface_of(address)
        return dict(self.managers).get(assigned[1], "unknown") if assigned else "unknown"

    def default_route(self, version: int) -> DefaultRoute | None:
        """Return the preferred default route of this IP version."""
        return next((route for route in self.default_routes if route.gateway.version == version), None)

    def gateway_behind(self, address: Address) -> Address | None:
        """Return the default gateway, if the default route would stop working without this address."""
        route = self.default_route(address.version)
        assigned = self.interface_of(address)
        if route is None or assigned is None:
            return None
        own, interface = assigned
        if route.source == address:
            return route.gateway
        if route.interface != interface or route.gateway.is_link_local:
            return None
        # A gateway that is in none of the host's subnets is declared as "onlink".
        is_in_a_subnet = any(route.gateway in other.network for other, _ in self.interfaces)
        return route.gateway if route.gateway in own.network or not is_in_a_subnet else None


def parse_host_facts(text: str) -> HostFacts:
    """Read host.txt. A line that cannot be read counts as missing, because a host may send anything."""
    lines = FactLines(text)
    space = next(reversed(lines.all_fields("space")), [])
    sizes = [int(size) if size.isdecimal() and len(size) < 16 else 0 for size in (*space, "", "")]
    # In IPVS mode, kube-proxy adds the addresses of Services to kube-ipvs0. One can be a node's former address.
    of_host = (fields for fields in lines.all_fields("address") if "kube-ipvs0" not in fields)
    addresses = [(own, fields) for fields in of_host if (own := _interface(fields[0]))]
    files = tuple(_files(lines))
    in_use = {file.path for file in files}
    node_ips = tuple(address for address in addresses_of(lines.value("node-ip")) if not address.is_unspecified)
    certificates = tuple(
        (path, addresses_of(" ".join(IP_SAN.findall(names)))) for path, names in lines.pairs("certificate") if names
    )
    vips = (*lines.pairs("virtual"), *lines.pairs("kube-vip"))
    name_servers = addresses_of(" ".join(lines.values("name-server")))
    return HostFacts(
        collected=time_or_none(lines.value("collected")),
        kubelet=lines.value("kubelet").removeprefix("v"),
        addresses=tuple((own, fields[-1] == "lease") for own, fields in addresses),
        resolves=lines.value("resolves"),
        has_ca_key=lines.value("ca-key") != "elsewhere",
        free=sizes[0],
        data=sizes[1],
        networks=lines.pairs("network"),
        etcd=lines.value("etcd"),
        reached=lines.value("reached"),
        servers=lines.pairs("server"),
        members=lines.pairs("member"),
        callers=tuple(address for fields in lines.all_fields("caller") for address, _ in addresses_in(fields[-1])),
        certificates=certificates,
        virtual=lines.pairs("virtual"),
        interfaces=tuple(
            (own, fields[1]) for own, fields in addresses if len(fields) > 1 and INTERFACE_NAME.fullmatch(fields[1])
        ),
        role=lines.value("role"),
        node_name=name if OBJECT_NAME.fullmatch(name := lines.value("node-name")) else "",
        node_ips=node_ips,
        lacks_node_ip=bool(lines.values("node-ip")) and not node_ips,
        kubelet_address=address_or_none(lines.value("kubelet-address")),
        certificate_addresses=tuple(dict.fromkeys(address for _, sans in certificates for address in sans)),
        cloud_provider=lines.value("cloud-provider"),
        server_tls_bootstrap=lines.value("server-tls-bootstrap") == "true",
        cni=lines.value("cni"),
        vxlan_devices=tuple(lines.value("vxlan-devices").split()),
        runs_kube_proxy=lines.value("kube-proxy-runs") == "true",
        default_routes=tuple(route for line in lines.values("route") if (route := _default_route(line))),
        routes=tuple(filter(str.isprintable, lines.values("route"))),
        routing_rules=tuple(filter(str.isprintable, lines.values("routing-rule"))),
        name_servers=tuple(dict.fromkeys(server for server in name_servers if not server.is_loopback)),
        managers=lines.pairs("manager"),
        edit_obstacles=tuple(
            (address_or_none(address), address_or_none(gateway), printable(reason))
            for address, gateway, reason in lines.rows("not-editable", 3)
        ),
        enforced_profiles=tuple((name, ipv6 == "foreign-ipv6") for name, ipv6 in lines.pairs("enforced-profile")),
        read_only_files=lines.values("read-only"),
        cloud_init_network=tuple(path for subject, path in lines.pairs("cloud-init") if subject == "network"),
        cloud_init_per_instance=tuple(path for subject, path in lines.pairs("cloud-init") if subject == "new-instance"),
        vagrant_files=lines.values("vagrant"),
        cloud_init_hosts=any(subject == "hosts" for subject, _ in lines.pairs("cloud-init")),
        programs=lines.pairs("program"),
        vips=tuple((address, path) for vip, path in vips if path in in_use and (address := address_or_none(vip))),
        server_names=tuple((name, addresses_of(resolved)) for name, resolved in lines.pairs("server-name")),
        files=files,
        refused_files=tuple(_refused_files(lines)),
        not_checked=lines.pairs("not-checked"),
        cluster=parse_cluster_facts(lines),
        endpoint=parse_endpoint_facts(lines),
        references=parse_reference_facts(lines),
        state=parse_node_state(lines),
    )


def _interface(text: str) -> Interface | None:
    try:
        return ip_interface(text)
    except ValueError:
        return None


def _default_route(line: str) -> DefaultRoute | None:
    """Read a line such as "default via 192.0.2.1 dev eth0 proto static"."""
    if not line.startswith("default ") or "nexthop" in line:
        return None
    word_after = dict(pairwise(line.split()))
    gateway = address_or_none(word_after.get("via", ""))
    interface = word_after.get("dev", "")
    if gateway is None or not INTERFACE_NAME.fullmatch(interface):
        return None
    return DefaultRoute(gateway, interface, address_or_none(word_after.get("src", "")), word_after.get("proto", ""))


def _files(lines: FactLines) -> Iterator[HostFile]:
    texts = defaultdict(list)
    for path, text in lines.pairs("line"):
        if text.isascii() and text.isprintable():
            texts[path].append(text)
    files = {path: (kind, checksum) for kind, path, checksum in lines.rows("file", 3)}
    for path, (kind, checksum) in files.items():
        if _is_usable_path(kind, path) and SHA256.fullmatch(checksum):
            yield HostFile(kind, path, checksum, tuple(texts[path]))


def _is_usable_path(kind: str, path: str) -> bool:
    """Return whether a runbook can use this path.

    NetworkManager's files may have spaces: they are named after the profile, such as "Wired connection 1".
    """
    if kind == "networkmanager" and not path.endswith(" "):
        path = path.replace(" ", "_")
    return bool(FILE_PATH.fullmatch(path))


def _refused_files(lines: FactLines) -> Iterator[tuple[str, str]]:
    unusable = ((kind, path) for kind, path in lines.pairs("file") if not _is_usable_path(kind, path))
    for kind, path in (*lines.pairs("refused-file"), *unusable):
        yield kind, re.sub(r"[^ -~]", "?", path)
