"""Plans for moves of a whole cluster, built from nodes instead of facts. They need no host."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from ipaddress import ip_address, ip_network
from pathlib import Path

from etcd_renumber.model.change import Change
from etcd_renumber.model.host_facts import Link
from etcd_renumber.model.mapping import ApiAddress, Member, Network, Worker
from etcd_renumber.model.nodes import Addons, ConfigFile, Node
from etcd_renumber.planning.plan import plan
from harness.scenario import Host, make_scenario

LINK = Link(24, "eth0")
CHECKSUM = "0" * 64
HOSTS = ConfigFile("hosts", "/etc/hosts", CHECKSUM, ("192.168.100.10 master1",))
NETPLAN = ConfigFile("netplan", "/etc/netplan/50-lab.yaml", CHECKSUM, ("- 192.168.100.10/24", "via: 192.168.100.1"))
HAPROXY = ConfigFile("haproxy", "/etc/haproxy/haproxy.cfg", CHECKSUM, ("server ... 192.168.100.10:6443 ...",))
KEEPALIVED = ConfigFile("keepalived", "/etc/keepalived/keepalived.conf", CHECKSUM, ("192.168.100.5",))
VIP = ApiAddress(ip_address("192.168.100.5"), ip_address("192.168.110.5"))
NETWORK = Network(ip_network("192.168.100.0/24"), ip_network("192.168.110.0/24"), ip_address("192.168.110.1"))
FLANNEL = Addons(
    plugin="flannel",
    plugin_selector="app=flannel",
    kube_proxy_mode="iptables",
    service_address=ip_address("10.96.0.1"),
)


def node(name: str, number: int, *files: ConfigFile, moves: bool = True, **fields: object) -> Node:
    """Return a node on 192.168.100.NUMBER that moves to 192.168.110.NUMBER, or stays."""
    old = ip_address(f"192.168.100.{number}")
    if not moves:
        return replace(Node(name, name, old, old, LINK, LINK, files=files), **fields)
    gateways = ip_address("192.168.100.1"), NETWORK.gateway
    return replace(
        Node(name, name, old, ip_address(f"192.168.110.{number}"), LINK, LINK, *gateways, files=files), **fields
    )


def masters(count: int = 3, *files: ConfigFile, moves: bool = True) -> list[Node]:
    return [node(f"master{n}", 9 + n, *files, moves=moves) for n in range(1, count + 1)]


def workers(count: int = 2, *files: ConfigFile, moves: bool = True) -> list[Node]:
    return [node(f"worker{n}", 50 + n, *files, moves=moves) for n in range(1, count + 1)]


def plan_move(
    tmp: Path, member_nodes: Sequence[Node], worker_nodes: Sequence[Node], addons: Addons = FLANNEL, **keys: object
) -> Change:
    """Return the plan for these nodes. `keys` are further fields of the mapping. It skips the checks of `plan`."""
    # The facts are the same whether or not a member moves.
    hosts = [Host(entry.name, str(entry.old), str(entry.old + 1024)) for entry in member_nodes]
    cluster = make_scenario(tmp, hosts).change.cluster
    mapping = replace(
        cluster.mapping,
        members=tuple(
            Member(entry.name, entry.old, entry.new, not entry.moves, (), entry.old_stays) for entry in member_nodes
        ),
        workers=tuple(
            Worker(entry.name, member_nodes[0].name, (), entry.old, entry.new, not entry.moves, entry.old_stays)
            for entry in worker_nodes
        ),
        **{"networks": (NETWORK,), "objects": "kubeadm", "hosts_file": True, "host_network": "auto", **keys},
    )
    nodes = {entry.name: entry for entry in (*member_nodes, *worker_nodes)}
    return plan(replace(cluster, mapping=mapping, networks={}, nodes=nodes, addons=addons))


def plan_complete_move(tmp: Path, **keys: object) -> Change:
    """Return the plan for the lab's complete cluster: three control plane nodes, two workers and a VIP."""
    members = masters(3, HOSTS, NETPLAN, HAPROXY, KEEPALIVED)
    return plan_move(tmp, members, workers(2, HOSTS, NETPLAN), **{"api_address": VIP, **keys})
