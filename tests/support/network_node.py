"""A booted worker without Kubernetes, with a router beside it, for the phases of `host_network: auto`."""

from __future__ import annotations

import hashlib
import json
import re
import subprocess
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from ipaddress import ip_address
from pathlib import Path

from etcd_renumber.inputs.collect import collect_script_text
from etcd_renumber.model.host_facts import HostFacts, Link, parse_host_facts
from etcd_renumber.model.mapping import NameServer
from etcd_renumber.model.nodes import Addons, ConfigFile, FileKind, Node
from etcd_renumber.planning.command_values import is_allowed
from etcd_renumber.rehearsal.kubeadm import lab
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.node_image import node_image
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.network import run_ip
from etcd_renumber.rehearsal.lab.process import CommandResult
from etcd_renumber.render.change_folder import render
from harness.versions import used_versions
from tests.support.single_node import generate_host_key
from tests.support.whole_cluster import NETWORK, masters, plan_move


@dataclass(frozen=True)
class Addresses:
    """`remote` is behind the default route, and `branch` behind a static route that starts from the node's address."""

    old: str
    new: str
    old_gateway: str
    new_gateway: str
    vip: str
    remote: str
    branch: str
    prefix: int
    version: int


IPV4 = Addresses(
    "192.0.2.10", "198.51.100.10", "192.0.2.1", "198.51.100.1", "198.51.100.5", "203.0.113.1", "203.0.113.2", 24, 4
)
IPV6 = Addresses("fd00:1::a", "fd00:2::a", "fd00:1::1", "fd00:2::1", "fd00:2::5", "fd00:3::1", "fd00:3::2", 64, 6)
SAME_SUBNET = replace(IPV4, new="192.0.2.110", new_gateway=IPV4.old_gateway, vip="192.0.2.5")

NETPLAN = """network:
  version: 2
  renderer: {renderer}
  ethernets:
    eth0:
      addresses: ["{old}/{prefix}"]
      routes:
        - to: default
          via: "{old_gateway}"
        - {{to: "{branch}/{host_prefix}", via: "{old_gateway}", from: "{old}"}}
"""
# As Ubuntu's NetworkManager stores a profile.
PASSTHROUGH = """network:
  version: 2
  ethernets:
    eth0:
      renderer: NetworkManager
      addresses:
      - "{old}/{prefix}"
      dhcp6: true
      routes:
      - {{to: "{branch}/{host_prefix}", via: "{old_gateway}", from: "{old}"}}
      networkmanager:
        uuid: "0b7d4c52-3f1e-4a60-9c11-6e2a5d8f7a01"
        name: "office"
        passthrough:
          ipv4.address1: "{old}/{prefix},{old_gateway}"
          ipv4.method: "manual"
"""
NETWORKD = """[Match]
Name=eth0
[Network]
Address={old}/{prefix}
Gateway={old_gateway}
IPv6AcceptRA=no
[Route]
Destination={branch}
Gateway={old_gateway}
PreferredSource={old}
"""
KEYFILE = """[connection]
id=eth0
uuid=0b5e4c0e-7a53-4c58-9d0b-3d1f2a6c9e11
type=ethernet
interface-name=eth0
[ipv{version}]
method=manual
address1={old}/{prefix},{old_gateway}
route1={branch}/{host_prefix},{old_gateway}
route1_options=src={old}
[ipv{other_version}]
method={other_method}
"""
IFUPDOWN = """auto eth0
iface eth0 {inet} static
    address {old}
    netmask {netmask}
    gateway {old_gateway}
    up ip route add {branch} via {old_gateway} src {old}
"""
# The kind, the path and the text of each manager's file, and its service.
MANAGERS = {
    "netplan": ("netplan", "/etc/netplan/50-node.yaml", NETPLAN, "systemd-networkd"),
    "netplan with NetworkManager": ("netplan", "/etc/netplan/50-node.yaml", NETPLAN, "NetworkManager"),
    "networkd": ("networkd", "/etc/systemd/network/10-eth0.network", NETWORKD, "systemd-networkd"),
    "NetworkManager": (
        "networkmanager",
        "/etc/NetworkManager/system-connections/Wired connection 1.nmconnection",
        KEYFILE,
        "NetworkManager",
    ),
    "ifupdown": ("ifupdown", "/etc/network/interfaces", IFUPDOWN, "networking"),
}
# The same for the tests with router advertisements.
VARIANTS = {
    "NetworkManager with SLAAC": (
        *MANAGERS["NetworkManager"][:2],
        KEYFILE.replace("{other_method}", "auto").replace("id=eth0", 'id=Büro "1" 100%\nautoconnect-priority=-999'),
        "NetworkManager",
    ),
    "netplan with SLAAC": (*MANAGERS["netplan"][:2], PASSTHROUGH, "NetworkManager"),
}
SERVICES = {"systemd-networkd", "NetworkManager", "networking"}

# These replace what needs Kubernetes. KILL_AT kills the run after that many commands.
# PAUSE gives the network manager that many seconds to restore a deleted address.
WITHOUT_KUBERNETES = """
certified_node_name() { echo worker1; }
for name in show_references save_baseline require_place_for_node_ip_flag wait_for_working_node \\
  test_paths check_references in_kubeconfigs in_connections in_node_and_pods in_network_plugin \\
  require_no_reference_due require_api_servers_on_new_addresses require_endpoint \\
  own_pods require_completed_if_planned; do
  eval "$name() { :; }"
done
# `switch` restarts kubelet, so it cannot run on this node.
eval "real_$(declare -f require_completed_if_planned)"
require_completed_if_planned() {
  if [[ $1 != switch ]]; then real_require_completed_if_planned "$@"; fi
}
ROLLBACK_SECONDS=${TIMER:-120}
eval "real_$(declare -f journal_command)"
journal_command() {
  real_journal_command "$@"
  if ((commands_run == ${KILL_AT:-0})); then kill -KILL $$; fi
}
eval "real_$(declare -f delete_live_address)"
delete_live_address() {
  real_delete_live_address "$@"
  sleep "${PAUSE:-0}"
}
main "$@"
"""


@dataclass(frozen=True)
class Resolver:
    """How the node is set up to use its gateway as a name server. The texts can have the fields of Addresses."""

    package: str = ""
    setting: tuple[str, str] = ("", "")  # a text of the manager's file, and what is inserted before it
    files: Mapping[str, str] = field(default_factory=dict)
    link: str = ""  # the target of /etc/resolv.conf

    def reviewed_files(self, addresses: Addresses) -> Iterator[ConfigFile]:
        for path, template in self.files.items():
            yield ConfigFile("resolver", path, hashlib.sha256(template.format(**vars(addresses)).encode()).hexdigest())

    def install(self, node: Machine, addresses: Addresses, tmp: Path) -> None:
        if self.package:
            install_packages(node, tmp, self.package)
        if self.link:
            node.run_or_fail(["ln", "-sf", self.link, "/etc/resolv.conf"])
        for path, template in self.files.items():
            node.write_text(path, template.format(**vars(addresses)))


def install_packages(node: Machine, tmp: Path, *packages: str) -> None:
    """Install packages from this machine's Debian mirror. The resolvers conflict, so no image can have them all."""
    folder = tmp / packages[0]
    folder.mkdir()
    subprocess.run(["apt-get", "download", *packages], cwd=folder, check=True, capture_output=True)
    node.copy_in(folder, "/opt/packages")
    result = node.run(["dpkg", "--install", "--recursive", "/opt/packages"], {"DEBIAN_FRONTEND": "noninteractive"}, 120)
    assert result.exit == 0, result.text


class BootedWorker:
    """The node, its router, and the rendered runbook on it."""

    def __init__(
        self, node: Machine, router: Machine, manager: str, addresses: Addresses, tmp: Path, resolver: Resolver | None
    ) -> None:
        self.node, self.router, self.addresses = node, router, addresses
        kind, self.path, template, service = (MANAGERS | VARIANTS)[manager]
        if resolver:
            anchor, setting = resolver.setting
            template = template.replace(anchor, setting + anchor, 1)
        is_ipv4 = addresses.version == 4
        self.original = template.format(
            **vars(addresses),
            renderer="NetworkManager" if service == "NetworkManager" else "networkd",
            host_prefix=32 if is_ipv4 else 128,
            other_version=6 if is_ipv4 else 4,
            other_method="link-local" if is_ipv4 else "disabled",
            inet="inet" if is_ipv4 else "inet6",
            netmask="255.255.255.0" if is_ipv4 else 64,
        )
        _select_service(node, service)
        node.write_text(self.path, self.original, 0o600 if service == "NetworkManager" or kind == "netplan" else 0o644)
        self.install_runbook(kind, tmp, resolver)

    def install_runbook(self, kind: FileKind, tmp: Path, resolver: Resolver | None = None) -> None:
        """Render a change in which `path`, with the text `original`, is the reviewed network file."""
        node, addresses = self.node, self.addresses
        gateways = [ip_address(addresses.old_gateway), ip_address(addresses.new_gateway)]
        link = Link(addresses.prefix, "eth0")
        file = ConfigFile(kind, self.path, hashlib.sha256(self.original.encode()).hexdigest())
        worker = Node("worker1", "worker1", ip_address(addresses.old), ip_address(addresses.new), link, link)
        if gateways[0] != gateways[1]:
            worker = replace(worker, old_gateway=gateways[0], new_gateway=gateways[1])
        member = masters(1, moves=False)[0]
        if addresses.version == 6:
            member = replace(member, old=ip_address("fd00:1::64"), new=ip_address("fd00:1::64"))
        worker, network = replace(worker, files=(file,)), NETWORK
        if resolver:
            worker = replace(worker, files=(file, *resolver.reviewed_files(addresses)), name_servers=(gateways[0],))
            network = replace(NETWORK, name_servers=(NameServer(*gateways),))
        self.change = plan_move(tmp, [member], [worker], Addons(), hosts_file=False, networks=(network,))
        for name, text in render(self.change).items():
            if name.startswith("workers/"):
                node.write_text(f"/opt/{name}", text)
        runbook = node.read_text("/opt/workers/runbook.sh")
        node.write_text("/opt/workers/test.sh", runbook.replace('main "$@"\n', WITHOUT_KUBERNETES))

    def run(self, *arguments: str, **environment: object) -> CommandResult:
        return self.node.run(
            ["bash", "/opt/workers/test.sh", *arguments], {k: str(v) for k, v in environment.items()}, 120
        )

    def run_or_fail(self, verb: str, *phases: str, **environment: object) -> str:
        output = ""
        for phase in phases:
            result = self.run(verb, phase, **environment)
            assert result.exit == 0, result.text
            output += result.text
        return output

    def ip(self, *arguments: str) -> list[dict]:
        return json.loads(self.node.run_or_fail(["ip", "-json", f"-{self.addresses.version}", *arguments]))

    def state(self) -> tuple[set[str], set[str], str]:
        """Return the addresses, the gateways of all routes, and the source address of the static route."""
        listed = self.ip("address", "show", "dev", "eth0", "scope", "global", "-tentative")
        routes = self.ip("route", "show")
        sources = [route.get("prefsrc", "") for route in routes if route["dst"] == self.addresses.branch]
        return (
            {address["local"] for link in listed for address in link["addr_info"] if address},
            {route["gateway"] for route in routes if "gateway" in route},
            " ".join(sources),
        )

    def expect(self, addresses: set[str], gateway: str, source: str) -> None:
        """Wait until the node has this state, and reaches the networks behind its router."""
        expected = (addresses, {gateway}, source)
        try:
            self.node.wait_for(lambda: self.state() == expected, 40, "the network is configured")
        finally:
            assert self.state() == expected
        for address in (self.addresses.remote, self.addresses.branch):
            self.node.run_or_fail(["ping", "-c", "1", "-w", "10", address])

    def reboot(self) -> None:
        self.node.down()
        self.node.up()

    def unplug_briefly(self) -> None:
        """Take the carrier away for longer than NetworkManager ignores it."""
        run_ip(self.node.lab.namespaces, "link", "set", f"h{self.node.number}", "down")
        time.sleep(8)
        run_ip(self.node.lab.namespaces, "link", "set", f"h{self.node.number}", "up")
        time.sleep(3)

    @contextmanager
    def machine_that_forwards_nothing(self, address: str) -> Iterator[None]:
        """Give this address to the lab's bridge, which has no route to the networks behind the router."""
        address_arguments = (f"{address}/{self.addresses.prefix}", "dev", "wire")
        run_ip(self.node.lab.namespaces, "address", "add", *address_arguments)
        yield
        run_ip(self.node.lab.namespaces, "address", "del", *address_arguments)

    def collect(self) -> HostFacts:
        self.node.write_text("/opt/collect.sh", collect_script_text())
        script = "bash /opt/collect.sh '' --no-references | tar -xO ./host.txt"
        return parse_host_facts(self.node.run_or_fail(["bash", "-c", script], timeout=120))

    def has_timer(self) -> bool:
        return bool(
            self.node.run_or_fail(["systemctl", "list-units", "--no-legend", "etcd-renumber-rollback*"]).strip()
        )

    def completed(self) -> list[str]:
        script = (
            f"source /opt/workers/lib/core/progress.sh; completed_phases {self.change.state_directory}/journal.jsonl"
        )
        return self.node.run_or_fail(["bash", "-c", script]).split()

    def undeclared_commands(self) -> list[str]:
        """Return the commands in the journal that `report` would not allow."""
        entries = map(json.loads, self.node.read_text(f"{self.change.state_directory}/journal.jsonl").splitlines())
        (host,) = self.change.cluster.mapping.workers
        return [
            f"{entry['verb']} {entry['phase']}: {entry['step']}"
            for entry in entries
            if entry["event"] == "run"
            and not is_allowed(self.change, host, entry["verb"], entry["phase"], entry["step"], completed=True)
        ]


def _select_service(node: Machine, service: str) -> None:
    """Mask the other network managers. Without udev, NetworkManager must be told to manage a veth device."""
    node.write_text("/etc/NetworkManager/conf.d/lab.conf", "[main]\nno-auto-default=*\n[device]\nmanaged=1\n")
    node.write_text("/etc/ssh/authorized_keys", "")
    node.write_text("/etc/systemd/system/.keep", "")
    generate_host_key(node)
    waiting = {"systemd-networkd-wait-online", "NetworkManager-wait-online"}
    for other in (SERVICES - {service}) | waiting:
        node.path(f"/etc/systemd/system/{other}.service").symlink_to("/dev/null")


@contextmanager
def booted_worker(
    manager: str, addresses: Addresses, tmp: Path, resolver: Resolver | None = None
) -> Iterator[BootedWorker]:
    """Provide a worker with its old address. The router has both gateways."""
    used_versions.append("Debian 12")
    image = node_image(docker=False, report=lambda line: None, more_packages=("ifupdown", "network-manager"))
    with closing(lab.create()) as namespaces:
        (namespaces.directory / "programs").mkdir()
        router = Machine(HostSpec("router"), namespaces, 1, image.root, Path())
        _select_service(router, "none")
        router.up()
        router.run_or_fail(["ip", "link", "set", "eth0", "up"])
        for gateway in {addresses.old_gateway, addresses.new_gateway}:
            router.add_address(f"{gateway}/{addresses.prefix}")
        for address in (addresses.remote, addresses.branch):
            router.run_or_fail(["ip", "address", "add", address, "dev", "lo"])

        worker = BootedWorker(
            Machine(HostSpec("node"), namespaces, 2, image.root, Path()), router, manager, addresses, tmp, resolver
        )
        worker.node.up()
        if resolver:
            install_packages(router, tmp, "dnsmasq-base")
            resolver.install(worker.node, addresses, tmp)
            worker.reboot()
        worker.expect({addresses.old}, addresses.old_gateway, addresses.old)
        yield worker


@contextmanager
def no_packet_lost(worker: BootedWorker, *addresses: str) -> Iterator[None]:
    """Send 100 pings per second from the router to each address."""
    pings = [
        worker.router.start(["bash", "-c", f"echo $$ >/run/ping-{address}; exec ping -i 0.01 {address}"])
        for address in addresses
    ]
    yield
    for address, ping in zip(addresses, pings, strict=True):
        worker.router.run_or_fail(["kill", "-INT", worker.router.read_text(f"/run/ping-{address}").strip()])
        answered = {int(number) for number in re.findall(r"bytes from .* icmp_seq=(\d+)", ping.wait().out)}
        assert len(answered) == max(answered) > 10, address
