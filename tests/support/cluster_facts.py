"""The facts of a complete cluster, as `collect` writes them.

It has three control plane nodes with keepalived and HAProxy, two workers, netplan and flannel.
tests/scripts/collect/test_files.py compares these facts with the output of collect.sh.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable
from datetime import datetime, timezone
from hashlib import sha256
from pathlib import Path

import yaml

from harness.scenario import EXAMPLE_MANIFESTS, hosts, manifests

MEMBERS = {f"master{n}": f"192.168.100.{9 + n}" for n in (1, 2, 3)}
WORKERS = {f"worker{n}": f"192.168.100.{19 + n}" for n in (1, 2)}
NODES = MEMBERS | WORKERS
VIP, GATEWAY = "192.168.100.5", "192.168.100.1"
NETPLAN, HAPROXY = "/etc/netplan/50-static.yaml", "/etc/haproxy/haproxy.cfg"
KEEPALIVED = "/etc/keepalived/keepalived.conf"

Edit = Callable[[str, str], str]  # from a node's name and its host.txt to the text that is written


def moved(address: str) -> str:
    return address.replace("192.168.100.", "192.168.110.")


def facts(*rows: str) -> str:
    """Return lines of host.txt. In `rows`, " | " separates the fields."""
    return "".join(row.replace(" | ", "\t") + "\n" for row in rows)


def file_facts(kind: str, path: str, *lines: str) -> str:
    checksum = sha256("".join(lines).encode()).hexdigest()
    return facts(f"file | {kind} | {path} | {checksum}", *(f"line | {path} | {line}" for line in lines))


def host_text(name: str, address: str = "") -> str:
    """Return a node's host.txt. With `address`, it is that of a further worker."""
    address = address or NODES[name]
    text = facts(
        f"role | {'control-plane' if name in MEMBERS else 'worker'}",
        "searched | files",
        f"collected | {datetime.now(timezone.utc):%Y-%m-%dT%H:%M:%SZ}",
        f"reached | {address}",
        "kubelet | v1.34.3",
        f"node-name | {name}",
        "node-ip | ",
        f"address | {address}/24 | eth0 | stays",
        *([f"address | {VIP}/32 | eth0 | stays"] if name == "master1" else []),
        f"route | default via {GATEWAY} dev eth0 proto static",
        f"route | 192.168.100.0/24 dev eth0 proto kernel scope link src {address}",
        f"resolves | {address}",
        *([f"server | /etc/kubernetes/admin.conf | https://{VIP}:8443"] if name in MEMBERS else []),
        f"server | /etc/kubernetes/kubelet.conf | https://{address + ':6443' if name in MEMBERS else VIP + ':8443'}",
        f"network | {address} | {NETPLAN}",
        "cni | flannel",
        "kube-proxy-runs | true",
        "manager | eth0 | netplan",
    )
    text += file_facts("netplan", NETPLAN, f"- {address}/24", f"via: {GATEWAY}")
    text += file_facts("hosts", "/etc/hosts", "127.0.0.1 localhost", *(f"{old} {node}" for node, old in NODES.items()))
    return text + (_endpoint_facts() + _cluster_facts() if name in MEMBERS else "")


def _endpoint_facts() -> str:
    return (
        file_facts("haproxy", HAPROXY, *(f"server ... {old}:6443 check" for old in MEMBERS.values()))
        + file_facts("keepalived", KEEPALIVED, "virtual_router_id 51", VIP)
        + facts("program | haproxy | service", "program | keepalived | service", f"virtual | {VIP} | {KEEPALIVED}")
    )


def _cluster_facts() -> str:
    flannel, proxy = "kube-flannel/kube-flannel-ds", "kube-system/kube-proxy"
    return facts(
        *(f"member | {name} | https://{old}:2380" for name, old in MEMBERS.items()),
        *(f"node | {name} | {old} | True | control-plane |  | linux" for name, old in MEMBERS.items()),
        *(f"node | {name} | {old} | True | worker |  | linux" for name, old in WORKERS.items()),
        f"daemonset | {flannel} | app=flannel",
        f"image | {flannel} | ghcr.io/flannel-io/flannel:v0.28.4",
        f"argument | {flannel} | --ip-masq",
        f"argument | {flannel} | --kube-subnet-mgr",
        f"daemonset | {proxy} | k8s-app=kube-proxy",
        f"image | {proxy} | registry.k8s.io/kube-proxy:v1.34.3",
        f"argument | {proxy} | --config",
        f"kube-proxy-server | https://{VIP}:8443",
        f"endpoint | {VIP}:8443",
        *(f"checked | {query}" for query in ("nodes", "daemonsets", "kube-proxy", "kubeadm-config", "pods", "volumes")),
        "searched | objects",
    )


def write_facts(folder: Path, edit: Edit = lambda name, text: text) -> None:
    """Write one folder per node into `folder`."""
    for name in NODES:
        (folder / name).mkdir(parents=True, exist_ok=True)
        (folder / name / "host.txt").write_text(edit(name, host_text(name)))
    for member in hosts(3):
        (folder / member.name / "manifests").mkdir(exist_ok=True)
        shutil.copytree(EXAMPLE_MANIFESTS.parent / "pki", folder / member.name / "pki", dirs_exist_ok=True)
        for file, text in manifests(member, hosts(3), version="3.6").items():
            (folder / member.name / "manifests" / file).write_text(text)


def write_cluster(folder: Path, edit: Edit = lambda name, text: text, **keys: object) -> Path:
    """Write the facts and a mapping in which everything moves to 192.168.110.0/24. Return the mapping's path.

    `keys` replace those of the mapping, and None removes one.
    """
    write_facts(folder / "facts", edit)
    members, workers = (
        [{"name": name, "old": old, "new": moved(old), "ssh": f"admin@{old}"} for name, old in nodes.items()]
        for nodes in (MEMBERS, WORKERS)
    )
    mapping = {
        "cluster": "prod",
        "change": "CHG-1042",
        "objects": "kubeadm",
        "hosts_file": True,
        "host_network": "auto",
        "networks": [{"old": "192.168.100.0/24", "new": "192.168.110.0/24", "gateway": moved(GATEWAY)}],
        "api_address": {"old": VIP, "new": moved(VIP)},
        "members": members,
        "workers": workers,
    } | keys
    path = folder / "mapping.yaml"
    path.write_text(
        yaml.safe_dump({key: value for key, value in mapping.items() if value is not None}, sort_keys=False)
    )
    return path
