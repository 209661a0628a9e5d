"""The steps that RUNBOOK.md leaves to the operator, performed on a lab cluster."""

from __future__ import annotations

import json
from ipaddress import ip_address

from etcd_renumber_rehearsal.kubeadm import endpoint
from etcd_renumber_rehearsal.kubeadm.cluster import Cluster
from etcd_renumber_rehearsal.subnets import bits
from etcd_renumber_rehearsal.testbed.host_spec import bare, url_host


def change_address(cluster: Cluster, host: str, action: str, old: str, new: str) -> None:
    """Add the new address, remove the old one or replace it, and keep the VIP's HAProxy in step. It can be repeated."""
    machine = cluster[host]
    if action in ("remove", "replace") and _interface(old) in machine.configured_addresses():
        _update_backends(cluster, without=old)
        machine.remove_address(_interface(old))
    if action in ("add", "replace") and _interface(new) not in machine.configured_addresses():
        machine.add_address(_interface(new))
        _update_backends(cluster)


def repoint_kube_proxy(cluster: Cluster, old: str, new: str) -> None:
    """Replace an old address in kube-proxy's ConfigMap and restart kube-proxy, if it connects to that address."""
    kubeconfig = cluster.get("configmap", "kube-proxy", "--namespace=kube-system")["data"]["kubeconfig.conf"]
    replaced = kubeconfig.replace(f"//{url_host(old)}:", f"//{url_host(new)}:")
    if replaced != kubeconfig:
        patch = json.dumps({"data": {"kubeconfig.conf": replaced}})
        cluster.must_kubectl("patch", "configmap", "kube-proxy", "--namespace=kube-system", f"--patch={patch}")
        cluster.must_kubectl("rollout", "restart", "daemonset/kube-proxy", "--namespace=kube-system")


def restart_flannel(cluster: Cluster, host: str) -> None:
    """Delete flannel's pod on a node, so that the next one uses the node's current address."""
    selectors = ("--selector=app=flannel", f"--field-selector=spec.nodeName={host}")
    cluster.must_kubectl("delete", "pod", "--all-namespaces", *selectors, "--wait=false")


def _interface(address: str) -> str:
    return f"{address}/{bits(ip_address(address))}"


def _update_backends(cluster: Cluster, without: str = "") -> None:
    """Make the current addresses of the control plane nodes the backends of every HAProxy behind the VIP."""
    spec = cluster.spec
    if spec.endpoint != "vip":
        return
    backends = [
        (node, address)
        for node in spec.nodes
        for address in map(bare, cluster[node.name].configured_addresses())
        if address != without
    ]
    text = endpoint.local_haproxy(spec, backends)
    for machine in (cluster[node.name] for node in spec.nodes):
        if machine.read_text(endpoint.HAPROXY_FILE) != text:
            machine.write_text(endpoint.HAPROXY_FILE, text)
            if machine.is_on:
                machine.must(["systemctl", "reload", "haproxy"])
