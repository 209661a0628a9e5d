"""What the plan derives from the facts for a move of the whole cluster: each Node, and the Addons."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.cluster_facts import DaemonSet
from etcd_renumber.model.host_facts import Link
from etcd_renumber.model.nodes import Addons, PluginSetup
from etcd_renumber.planning.nodes import addons_of, nodes_of
from etcd_renumber.planning.plan import from_json, plan
from etcd_renumber.plugins.calico import CALICO
from tests.support.cluster_facts import GATEWAY, MEMBERS, VIP, facts, file_facts, moved, write_cluster

NETWORK = {"old": "192.168.100.0/24", "new": "192.168.110.0/24"}
ROUTE = f"default via {GATEWAY} dev eth0"
FLANNEL = "kube-flannel/kube-flannel-ds"


def load_cluster(tmp: Path, old: str = "\0", new: str = "", added: str = "", **keys: object) -> Cluster:
    """Return the fixture's cluster, with `old` replaced by `new` in each host.txt, and with added lines."""
    return load(write_cluster(tmp, lambda name, text: text.replace(old, new) + added, **keys))


def test_nodes_are_derived_from_the_facts_of_the_complete_cluster(tmp_path: Path) -> None:
    change = plan(load_cluster(tmp_path, "node-name\tmaster1", "node-name\tcp1.example.com"))
    master, worker = change.cluster.nodes["master1"], change.cluster.nodes["worker1"]
    assert (master.node_name, master.old_link, master.new_link) == ("cp1.example.com", *[Link(24, "eth0")] * 2)
    assert (str(worker.old_gateway), str(worker.new_gateway), worker.has_new_address) == (
        GATEWAY,
        moved(GATEWAY),
        False,
    )
    assert [(file.kind, len(file.lines)) for file in master.files] == [
        *(("netplan", 2), ("hosts", 5), ("haproxy", 3), ("keepalived", 2))
    ]
    assert [file.kind for file in worker.files] == ["netplan", "hosts"]
    assert change.cluster.addons == Addons(
        plugin="flannel",
        plugin_selector="app=flannel",
        kube_proxy_mode="iptables",
        vip_managers=("keepalived",),
        ready_nodes=(5, 5),
        service_address=ip_address("10.96.0.1"),
        oldest_kubelet=34,
    )
    assert from_json(change.json).cluster.nodes == change.cluster.nodes


def test_only_files_and_lines_that_change_are_kept(tmp_path: Path) -> None:
    members = [{"name": name, "old": old, "stays": True} for name, old in MEMBERS.items()]
    added = file_facts("networkd", "/etc/systemd/network/unused.network", "Address=192.168.100.20/24")
    added += file_facts("kube-vip", "/etc/kubernetes/manifests/kube-vip.yaml", "value: 192.168.100.20")
    nodes = nodes_of(load_cluster(tmp_path, added=added, members=members, api_address=None, networks=[NETWORK]))
    entries = ("192.168.100.20 worker1", "192.168.100.21 worker2")
    assert [(file.kind, file.lines) for file in nodes["master1"].files] == [("hosts", entries)]
    assert [file.lines for file in nodes["worker1"].files] == [("- 192.168.100.20/24",), entries]


def test_the_network_and_the_hosts_file_are_edited_only_on_request(tmp_path: Path) -> None:
    nodes = nodes_of(load_cluster(tmp_path, host_network="manual", hosts_file=False))
    assert [file.kind for file in nodes["master1"].files] == ["haproxy", "keepalived"]


@pytest.mark.parametrize(
    ("route", "expected"),
    [
        ("default via 10.0.0.1 dev eth1", None),
        ("default via 10.0.0.1 dev eth1 src 192.168.100.20", "10.0.0.1"),
        ("default via 172.16.0.1 dev eth0 onlink", "172.16.0.1"),
        (f"default via {moved(GATEWAY)} dev eth0 onlink", None),
        ("10.0.0.0/8 dev eth1", None),
    ],
)
def test_the_gateway_changes_only_if_it_needs_the_old_address(tmp_path: Path, route: str, expected: str | None) -> None:
    node = nodes_of(load_cluster(tmp_path, ROUTE, route, facts("address | 10.0.0.7/24 | eth1 | stays")))["worker1"]
    gateways = (ip_address(expected), ip_address(moved(GATEWAY))) if expected else (None, None)
    assert (node.old_gateway, node.new_gateway) == gateways


def test_the_new_link_comes_from_the_host_or_else_from_networks(tmp_path: Path) -> None:
    added = facts("address | 192.168.110.20/25 | eth1 | stays")
    nodes = nodes_of(
        load_cluster(
            tmp_path / "a", "reached\t192.168.100.20\n", added, networks=[NETWORK | {"new": "192.168.110.0/23"}]
        )
    )
    assert (nodes["worker1"].new_link, nodes["worker1"].has_new_address) == (Link(25, "eth1"), True)
    assert (nodes["worker2"].new_link, nodes["worker2"].new_gateway) == (Link(23, "eth0"), None)
    assert nodes_of(load_cluster(tmp_path / "b", networks=None))["worker2"].new_link == Link(24, "eth0")


def daemon_set(name: str, label: str) -> str:
    return facts(f"daemonset | {name} | {label}")


NAME_AS_SERVER = (f"https://{VIP}:8443", "https://api.example.com:8443")
# The text that is replaced in the facts, its replacement, added lines, and the fields that then differ.
ADDONS: dict[str, tuple[str, str, str, dict[str, object]]] = {
    "flannel 0.25.2": ("v0.28.4", "v0.25.2", "", {"plugin_setup": PluginSetup(switches_late=True)}),
    "flannel 0.25.3 by digest": ("v0.28.4", "v0.25.3@sha256:0a1b", "", {}),
    "flannel of the lab": ("ghcr.io/flannel-io/", "lab.test/", "", {}),
    "flannel without a version": ("v0.28.4", "latest", "", {"plugin_setup": PluginSetup(switches_late=True)}),
    "flannel with --iface": ("--ip-masq", "--iface=eth0", "", {"plugin_setup": PluginSetup(switches_late=True)}),
    "flannel with a variable": (
        "\0", "", facts(f"variable | {FLANNEL} | FLANNELD_IFACE | ..."), {"plugin_setup": PluginSetup(switches_late=True)},
    ),
    "a second plugin that is not in use": ("\0", "", daemon_set("a/calico-node", "k8s-app=calico-node"), {}),
    "Calico's operator": (
        "cni\tflannel", "cni\tcalico", daemon_set("calico-system/calico-node", "k8s-app=calico-node"),
        {"plugin": "calico", "plugin_selector": "k8s-app=calico-node", "plugin_setup": PluginSetup("BGP", "operator")},
    ),
    "DaemonSets not checked": (
        "checked\tdaemonsets", "", "", {"plugin": "unknown", "plugin_selector": ""},
    ),
    "no kube-proxy": ("daemonset\tkube-system/", "x\t", "", {"kube_proxy_mode": ""}),
    "nftables": ("\0", "", facts("kube-proxy-mode | nftables"),
        {"kube_proxy_mode": "nftables", "limits_node_ports": True}),
    "nftables on all addresses": (
        "\0", "", facts("kube-proxy-mode | nftables", "node-port-address | 0.0.0.0/0"),
        {"kube_proxy_mode": "nftables", "node_port_addresses": ("0.0.0.0/0",)},
    ),
    "NodePorts in one subnet": (
        "\t192.168.100.21\tTrue", "\t192.168.100.21 2001:db8::21\tTrue", facts("node-port-address | 192.168.100.0/24"),
        {"limits_node_ports": True, "node_port_addresses": ("192.168.100.0/24",),
         "other_node_addresses": (ip_address("2001:db8::21"),)},
    ),
    "serving certificates": ("\0", "", facts("server-tls-bootstrap | true"), {"server_tls_bootstrap": True}),
    "pods with the node's address": (
        "\0", "", facts("pod-with-node-address | a/agent | worker1", f"pod-with-node-address | {FLANNEL}-x7 | worker1"),
        {"pods_with_node_address": ("a/agent",)},
    ),
    "a member as server": (f"{VIP}:8443", "192.168.100.10:6443", "", {}),
    "a local load balancer": (f"{VIP}:8443", "localhost:6443", "", {}),
    "an external load balancer": (f"{VIP}:8443", "192.168.100.6:6443", "", {"external_endpoint": True}),
    "the virtual address of lvscare": (
        f"{VIP}:8443", "10.103.97.2:6443",
        facts(f"file | lvscare | /lvscare.yaml | {'0' * 64}", "line | /lvscare.yaml | - 10.103.97.2:6443"), {},
    ),
    "a name in DNS": (*NAME_AS_SERVER, "", {"external_endpoint": True}),
    "a name in /etc/hosts": (*NAME_AS_SERVER, facts(f"line | /etc/hosts | {VIP} API.example.com"), {}),
    "a name of an external load balancer": (
        *NAME_AS_SERVER, facts("line | /etc/hosts | 10.0.0.6 api.example.com"), {"external_endpoint": True},
    ),
}  # fmt: skip


@pytest.mark.parametrize("case", ADDONS)
def test_addons_are_derived_from_the_facts(tmp_path: Path, case: str) -> None:
    old, new, added, fields = ADDONS[case]
    defaults = Addons(
        "flannel",
        "app=flannel",
        kube_proxy_mode="iptables",
        vip_managers=("keepalived",),
        ready_nodes=(5, 5),
        service_address=ip_address("10.96.0.1"),
        oldest_kubelet=34,
    )
    assert addons_of(load_cluster(tmp_path, old, new, added)) == replace(defaults, **fields)


@pytest.mark.parametrize(
    ("namespace", "devices", "mode", "is_tested"),
    [
        ("kube-system", {"eth0"}, "BGP", True),
        ("kube-system", {"eth0", "vxlan.calico"}, "VXLAN", True),
        ("kube-system", {"tunl0", "vxlan.calico"}, "IPIP", False),
        ("kube-system", {"wireguard.cali", "vxlan.calico"}, "WireGuard", False),
        ("calico-system", {"vxlan.calico"}, "VXLAN", False),
    ],
)
def test_only_some_setups_of_calico_count_as_tested(
    namespace: str, devices: set[str], mode: str, is_tested: bool
) -> None:
    setup = CALICO.read_setup(DaemonSet(f"{namespace}/calico-node", "k8s-app=calico-node"), devices)
    assert (setup.mode, CALICO.is_tested(setup)) == (mode, is_tested)
