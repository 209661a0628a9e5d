"""Moves of a whole cluster that together take every branch of the templates. Each costs a ShellCheck run per host."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Change
from etcd_renumber.model.host_facts import Link
from etcd_renumber.model.mapping import ApiAddress, NameServer, Network
from etcd_renumber.model.nodes import ConfigFile, Node, PluginSetup
from etcd_renumber.planning.plan import plan
from tests.support.references import with_references
from tests.support.separate_etcd import SeparateCluster
from tests.support.whole_cluster import (
    CHECKSUM,
    FLANNEL,
    HOSTS,
    NETPLAN,
    NETWORK,
    VIP,
    masters,
    node,
    plan_complete_move,
    plan_move,
    workers,
)

NETWORKD = ConfigFile(
    "networkd", "/etc/systemd/network/10-eth0.network", CHECKSUM, ("Address=192.168.100.10/24", "Gateway=192.168.100.1")
)
NETWORK_MANAGER = ConfigFile(
    "networkmanager",
    "/etc/NetworkManager/system-connections/Wired connection 1.nmconnection",
    CHECKSUM,
    ("address1=192.168.100.51/24,192.168.100.1",),
)
IFUPDOWN = ConfigFile(
    "ifupdown", "/etc/network/interfaces", CHECKSUM, ("address 192.168.100.10/24", "gateway 192.168.100.1")
)
NGINX = ConfigFile("nginx", "/etc/nginx/nginx.conf", CHECKSUM, ("server 192.168.100.10:6443;",))
UNICAST = ConfigFile("keepalived", "/etc/keepalived/keepalived.conf", CHECKSUM, ("unicast_src_ip 192.168.100.10",))
KUBE_VIP = ConfigFile("kube-vip", "/etc/kubernetes/manifests/kube-vip.yaml", CHECKSUM, ("value: 192.168.100.5",))

CALICO = replace(FLANNEL, plugin="calico", plugin_selector="k8s-app=calico-node", plugin_setup=PluginSetup("VXLAN"))
CILIUM = replace(FLANNEL, plugin="cilium", plugin_selector="k8s-app=cilium", kube_proxy_mode="")


def one_member_with_addons(tmp: Path) -> Change:
    addons = replace(
        CALICO,
        plugin_setup=PluginSetup("IPIP", "operator"),
        kube_proxy_mode="nftables",
        limits_node_ports=True,
        server_tls_bootstrap=True,
        pods_with_node_address=("monitoring/agent-x7k2p",),
    )
    return plan_move(tmp, masters(1, NETWORKD), workers(2, NETWORKD, NGINX), addons, certificates="narrow")


def by_hand(tmp: Path) -> Change:
    addons = replace(FLANNEL, plugin_setup=PluginSetup(switches_late=True), external_endpoint=True)
    keys = {"api_address": VIP, "host_network": "manual", "objects": "list", "hosts_file": False}
    return plan_move(tmp, masters(1), workers(2), addons, **keys)


def only_workers_in_their_subnet(tmp: Path) -> Change:
    moving = [
        replace(worker, new=worker.old + 100, old_gateway=None, new_gateway=None)
        for worker in workers(2, NETWORK_MANAGER)
    ]
    return plan_move(tmp, masters(1, moves=False), [*moving, node("worker3", 53, moves=False)], CILIUM, networks=())


def only_the_vip(tmp: Path) -> Change:
    vip = ApiAddress(VIP.old, VIP.old + 1)
    return plan_move(
        tmp, masters(1, KUBE_VIP, moves=False), workers(1, NGINX, moves=False), api_address=vip, networks=()
    )


def only_one_member(tmp: Path) -> Change:
    members = [node("master1", 10, HOSTS, IFUPDOWN, UNICAST), *masters(3, HOSTS, moves=False)[1:]]
    return plan_move(tmp, members, [], CALICO)


def one_member_behind_kube_vip(tmp: Path) -> Change:
    members = [node("master1", 10, NETPLAN), *masters(2, moves=False)[1:]]
    addons = replace(FLANNEL, vip_managers=("kube-vip",), vip_daemon_set="kube-system/kube-vip-ds")
    return plan_move(tmp, members, [], addons, api_address=VIP)


def other_interface(tmp: Path) -> Change:
    """Return a plan in which every host already has both addresses, and keeps them."""
    fields = {"new_link": Link(24, "eth1"), "has_new_address": True, "old_stays": True}
    member, worker = (
        node(name, number, old_gateway=None, new_gateway=None, **fields)
        for name, number in (("master1", 10), ("worker1", 51))
    )
    return plan_move(tmp, [member], [worker], replace(FLANNEL, plugin="unknown", plugin_selector=""), networks=())


def with_ipv6(tmp: Path) -> Change:
    network = Network(ip_network("fd00:100::/64"), ip_network("fd00:110::/64"), ip_address("fd00:110::1"))

    def on_ipv6(name: str, number: int) -> Node:
        old, new, link = network.old[number], network.new[number], Link(64, "eth0")
        netplan = replace(NETPLAN, lines=(f'- "{old}/64"', 'via: "fd00:100::1"'))
        return Node(name, name, old, new, link, link, network.old[1], network.gateway, files=(netplan,))

    addons = replace(FLANNEL, service_address=ip_address("fd00:96::1"))
    return plan_move(tmp, [on_ipv6("master1", 0x10)], [on_ipv6("worker1", 0x51)], addons, networks=(network,))


def with_applications(tmp: Path, **keys: object) -> Change:
    rows = [
        "endpoint Endpoints endpoints shop/database /subsets/0/addresses/0/ip 192.168.100.51 -",
        "coredns ConfigMap configmaps kube-system/coredns /data/Corefile 192.168.100.51 -",
        "cilium-api-address ConfigMap configmaps a/cilium-config /data/k8s-api-server-urls 192.168.100.10 Helm",
        "metallb-pool IPAddressPool ipaddresspools.metallb.io lb/front /spec/addresses/0 192.168.100.224/28 Helm",
        "service-address Service services shop/front /status/loadBalancer/ingress/0/ip 192.168.100.230 -",
        "volume PersistentVolume persistentvolumes data /spec/nfs/server 192.168.100.51 -",
        "volume PersistentVolume persistentvolumes archive /spec/nfs/server 192.168.100.60 -",
        "firewall file file /etc/exports 3 192.168.100.0/24 -",
        "mount-file file file /etc/fstab 7 192.168.100.51 -",
    ]
    facts = "searched objects\nsearched files\n" + "".join(f"reference {row}\n" for row in rows)
    change = plan_move(
        tmp, masters(1, NETPLAN), workers(1, NETPLAN), objects="all", allow_references=("file:/etc/fstab",), **keys
    )
    return with_references(change, facts.replace(" ", "\t"))


def with_name_servers(tmp: Path) -> Change:
    server = NameServer(NETWORK.old[1], NETWORK.new[1])
    member = node("master1", 10, NETPLAN, name_servers=(server.old,))
    worker = node("worker1", 51, NETPLAN, name_servers=(server.old, NETWORK.old[53]))
    return plan_move(tmp, [member], [worker], networks=(replace(NETWORK, name_servers=(server,)),))


def with_external_etcd(tmp: Path) -> Change:
    site = SeparateCluster(edit=lambda name, text: text.replace("etcd-ca\t", "name-server\t192.168.100.1\netcd-ca\t"))
    with pytest.MonkeyPatch.context() as monkeypatch:
        site.answer_ssh(monkeypatch)
        return plan(load(site.collect(tmp / "prod")))


PLANS: dict[str, Callable[[Path], Change]] = {
    "whole cluster": plan_complete_move,
    "whole cluster with one member and add-ons": one_member_with_addons,
    "whole cluster with applications": with_applications,
    "whole cluster by hand": by_hand,
    "whole cluster with IPv6": with_ipv6,
    "only workers, in their subnet": only_workers_in_their_subnet,
    "whole cluster with name servers": with_name_servers,
    "only the VIP": only_the_vip,
    "whole cluster with external etcd": with_external_etcd,
    "only one member": only_one_member,
    "one member behind kube-vip": one_member_behind_kube_vip,
    "another interface": other_interface,
    "cut-over with applications": lambda tmp: with_applications(tmp, addresses="replace"),
    "cut-over by hand": lambda tmp: plan_complete_move(tmp, addresses="replace", host_network="manual"),
}
