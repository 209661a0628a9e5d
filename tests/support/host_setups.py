"""Turns a running lab cluster into one as people have it: other network managers, DNS, a second interface."""

from __future__ import annotations

import json
from collections.abc import Sequence
from functools import partial
from ipaddress import ip_interface
from itertools import count

import pytest

from etcd_renumber.model.addresses import Address
from etcd_renumber.rehearsal.kubeadm import endpoint, netplan
from etcd_renumber.rehearsal.kubeadm.cluster import KUBELET_CONF, LabCluster
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.lab.network import connect_to_bridge, create_bridge
from harness.lab_move import NEW_GATEWAY, NEW_SUBNET
from tests.support.debian_packages import unpack_package, use_network_manager_of_debian_13

# It is in a subnet that no change touches.
NAME_SERVER = "192.168.53.1"
RECORDS = "/etc/dns-records"
RADVD = "interface eth0 { AdvSendAdvert on; MinRtrAdvInterval 3; MaxRtrAdvInterval 4; prefix fd00:7::/64 {}; };\n"
PROFILE_FILE = "/etc/NetworkManager/system-connections/eth0.nmconnection"
PROFILE = """[connection]
id=eth0
uuid=0b5e4c0e-7a53-4c58-9d0b-3d1f2a6c9e11
type=ethernet
interface-name=eth0
[ipv4]
method=manual
address1={interface}
gateway={gateway}
dns={name_server};
[ipv6]
method=auto
"""
INTERFACES_FILE = "/etc/network/interfaces"
INTERFACES = "auto eth0\niface eth0 inet static\n    address {interface}\n    gateway {gateway}\n"
SECOND_LINK = "second"
SECOND_INTERFACE_FILE = "/etc/systemd/network/20-eth1.network"
SECOND_INTERFACE = "[Match]\nName=eth1\n[Network]\nAddress={address}/24\n"
NAT_DEVICE = "[NetDev]\nName=nat\nKind=veth\n[Peer]\nName=nowhere\n"
NAT_NETWORK = "[Match]\nName=nat\n[Network]\nAddress=10.0.2.15/24\nGateway=10.0.2.2\nIPv6AcceptRA=no\n"
HAPROXY = "defaults\n  mode tcp\n  timeout connect 2s\n  timeout client 1h\n  timeout server 1h\nlisten api\n"


def use_network_manager(machine: Machine) -> None:
    """Let Debian 13's NetworkManager configure eth0 from the next boot on."""
    unpack_package(machine, "bookworm", "network-manager", "/")
    use_network_manager_of_debian_13(machine)
    # Without udev, it must be told to manage a veth device.
    settings = "[main]\nno-auto-default=*\n[device]\nmatch-device=interface-name:eth0\nmanaged=1\n"
    machine.write_text("/etc/NetworkManager/conf.d/lab.conf", settings)
    _replace_netplan(machine, "NetworkManager", PROFILE_FILE, PROFILE)


def use_ifupdown(machine: Machine) -> None:
    """Let ifupdown configure eth0 from the next boot on."""
    unpack_package(machine, "bookworm", "ifupdown", "/")
    _replace_netplan(machine, "networking", INTERFACES_FILE, INTERFACES)


def _replace_netplan(machine: Machine, service: str, path: str, template: str) -> None:
    (interface,) = map(ip_interface, machine.configured_addresses())
    text = template.format(interface=interface, gateway=interface.network[1], name_server=NAME_SERVER)
    machine.write_text(path, text, 0o600)
    machine.path(netplan.FILE).unlink()
    machine.run_or_fail(["systemctl", "mask", "systemd-networkd", "systemd-networkd-wait-online"])
    machine.run_or_fail(["systemctl", "enable", service])


def edit_network_files(machine: Machine, old: str, new: str) -> None:
    """Replace a text in the configuration for the next boot, whichever manager reads it."""
    for path in map(machine.path, (netplan.FILE, PROFILE_FILE, INTERFACES_FILE)):
        if path.exists():
            path.write_text(path.read_text().replace(old, new))


def send_router_advertisements(router: Machine) -> None:
    unpack_package(router, "bookworm", "radvd", "/")
    router.write_text("/etc/radvd.conf", RADVD)
    router.run_or_fail(["systemd-run", "radvd", "--nodaemon"])


def serve_api_name(cluster: LabCluster, address: Address | str) -> None:
    """Move the endpoint's name from the nodes' /etc/hosts to a name server on the gateway."""
    gateway = cluster.gateway
    unpack_package(gateway, "bookworm", "dnsmasq-base", "/")
    gateway.add_address(f"{NAME_SERVER}/24")
    dnsmasq = ["dnsmasq", "--no-resolv", "--no-hosts", "--local=/#/", f"--addn-hosts={RECORDS}"]
    gateway.run_or_fail(["systemd-run", "--unit=dns", "--service-type=forking", *dnsmasq])
    point_api_name(cluster, address)
    for machine in cluster.hosts.values():
        machine.write_text("/etc/resolv.conf", f"nameserver {NAME_SERVER}\n")
        machine.run_or_fail(["sed", "-i", f"/{cluster.spec.endpoint_name}/d", "/etc/hosts"])


def point_api_name(cluster: LabCluster, address: Address | str) -> None:
    cluster.gateway.write_text(RECORDS, f"{address} {cluster.spec.endpoint_name}\n")
    cluster.gateway.run_or_fail(["systemctl", "kill", "--signal=HUP", "dns"])


def configure_balancer(machine: Machine, addresses: Sequence[str], backends: Sequence[Address | str]) -> None:
    """Make HAProxy forward port 6443 of these addresses. Established connections stay as they are."""
    binds = "".join(f"  bind {address}:6443\n" for address in addresses)
    servers = "".join(f"  server {backend} {backend}:6443 check inter 500ms\n" for backend in backends)
    machine.write_text(endpoint.HAPROXY_FILE, HAPROXY + binds + servers)
    machine.run_or_fail(["systemctl", "enable", "haproxy"])
    machine.run_or_fail(["systemctl", "reload-or-restart", "haproxy"])


def use_local_balancer(machine: Machine, backend: str) -> None:
    """Make a worker's kubelet connect to a load balancer on its own node, as Kubespray and kubeasz do."""
    configure_balancer(machine, ["127.0.0.1"], [backend])
    machine.write_text("/etc/hosts", machine.read_text("/etc/hosts") + "127.0.0.1 kubernetes\n")
    machine.run_or_fail(["sed", "-i", "s#server: .*#server: https://kubernetes:6443#", KUBELET_CONF])
    machine.run_or_fail(["systemctl", "restart", "kubelet"])


def set_flannel_arguments(cluster: LabCluster, *arguments: str) -> None:
    patch = json.dumps([{"op": "add", "path": "/spec/template/spec/containers/0/args", "value": arguments}])
    target = ("daemonset/kube-flannel-ds", "--namespace=kube-flannel")
    cluster.kubectl_or_fail("patch", *target, "--type=json", f"--patch={patch}")
    cluster.kubectl_or_fail("rollout", "status", *target, "--timeout=10s", seconds=120)


def add_second_link(cluster: LabCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """Move the new subnet to a link of its own. Each machine gets the interface eth1 there, with its new address."""
    create_bridge(cluster.lab.namespaces, SECOND_LINK)
    cluster.retire_subnet(NEW_SUBNET)
    ports = (f"second{number}" for number in count())
    boot = Machine.up

    def plug_in(machine: Machine) -> None:
        connect_to_bridge(cluster.lab.namespaces, SECOND_LINK, next(ports), machine.namespaces, "eth1")
        machine.run_or_fail(["ip", "link", "set", "eth1", "address", f"02:00:00:01:00:{machine.number:02x}"])

    def boot_and_plug_in(machine: Machine) -> None:
        boot(machine)
        plug_in(machine)

    monkeypatch.setattr(Machine, "up", boot_and_plug_in)
    addresses = [(cluster[node.name], str(node.new)) for node in cluster.spec.machines]
    for machine, address in ((cluster.gateway, NEW_GATEWAY), *addresses):
        machine.write_text(SECOND_INTERFACE_FILE, SECOND_INTERFACE.format(address=address))
        plug_in(machine)
        machine.run_or_fail(["networkctl", "reload"])
        machine.wait_for(partial(machine.has_address, address), 20, "eth1 has its address")


def move_default_route_to_second_link(machine: Machine) -> None:
    # The boot would wait for eth0 once that has no address.
    machine.run_or_fail(["systemctl", "mask", "systemd-networkd-wait-online"])
    machine.write_text(netplan.FILE, netplan.render(machine.configured_addresses(), gateway=""), 0o600)
    machine.write_text(SECOND_INTERFACE_FILE, machine.read_text(SECOND_INTERFACE_FILE) + f"Gateway={NEW_GATEWAY}\n")
    machine.run_or_fail(["ip", "route", "replace", "default", "via", NEW_GATEWAY])


def route_as_in_vagrant(machine: Machine) -> None:
    """From the next boot on, eth0 has no gateway. The default route uses an address that every node has."""
    machine.gateways = ()
    machine.write_text(netplan.FILE, netplan.render(machine.configured_addresses(), gateway=""), 0o600)
    machine.write_text("/etc/systemd/network/30-nat.netdev", NAT_DEVICE)
    machine.write_text("/etc/systemd/network/30-nat.network", NAT_NETWORK)
    machine.write_text(
        "/etc/systemd/network/30-nowhere.network", "[Match]\nName=nowhere\n[Link]\nRequiredForOnline=no\n"
    )
