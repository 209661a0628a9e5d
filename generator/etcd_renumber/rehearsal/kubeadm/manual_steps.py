"""The steps that RUNBOOK.md leaves to the operator, performed on a lab cluster."""

from __future__ import annotations

import json
import re
from ipaddress import ip_address

from etcd_renumber.rehearsal.kubeadm import endpoint
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.lab.addresses import strip_prefix, url_host
from etcd_renumber.rehearsal.subnets import prefix_length_of

CONFIGMAPS = (("kube-system", "kubeadm-config"), ("kube-public", "cluster-info"), ("kube-system", "kube-proxy"))


def change_address(cluster: LabCluster, host: str, action: str, old: str, new: str) -> None:
    """Add the new address, remove the old one or replace it, and keep the VIP's HAProxy in step. It can be repeated."""
    machine = cluster[host]
    if action in ("remove", "replace") and _interface(old) in machine.configured_addresses():
        _update_backends(cluster, without=old)
        machine.remove_address(_interface(old))
    if action in ("add", "replace") and _interface(new) not in machine.configured_addresses():
        machine.add_address(_interface(new))
        _update_backends(cluster)


def boot_with_addresses(cluster: LabCluster, side: str = "new", keep_name_server: bool = False) -> None:
    """Cut the power of every node, give it its "new" or its "old" address alone, and boot it.

    In a cluster with applications, the name server changes with the gateway unless `keep_name_server` is set.
    """
    nodes = cluster.spec.installed_machines
    for node in nodes:
        cluster[node.name].down()
    for node in nodes:
        for interface in cluster[node.name].configured_addresses():
            cluster[node.name].remove_address(interface)
    for node in nodes:
        cluster[node.name].add_address(_interface(str(getattr(node, side))))
        if cluster.spec.applications and not keep_name_server:
            cluster[node.name].use_gateway_as_name_server()
    cluster.boot(node.name for node in nodes)


def update_endpoint_name(cluster: LabCluster) -> None:
    """If the endpoint is a DNS name for the first node, make it resolve to that node's new address."""
    spec = cluster.spec
    if spec.endpoint == "dns":
        cluster.rename({spec.endpoint_name: str(spec.nodes[0].new)})


def update_configmaps(cluster: LabCluster, old: str, new: str) -> None:
    """Replace an old address in kubeadm's ConfigMaps, and restart kube-proxy if it connects to that address."""
    address = re.compile(
        rf"(?<![\w.]){re.escape(url_host(old))}(?=:[0-9])|(?<=advertiseAddress: ){re.escape(old)}$", re.M
    )
    for namespace, name in CONFIGMAPS:
        data = cluster.get("configmap", name, f"--namespace={namespace}")["data"]
        changed = {
            key: address.sub(lambda match: new if match[0] == old else url_host(new), text)
            for key, text in data.items()
            if address.search(text)
        }
        if not changed:
            continue
        patch = json.dumps({"data": changed})
        cluster.kubectl_or_fail("patch", "configmap", name, f"--namespace={namespace}", f"--patch={patch}")
        if name == "kube-proxy":
            cluster.kubectl_or_fail("rollout", "restart", "daemonset/kube-proxy", "--namespace=kube-system")


def restart_flannel(cluster: LabCluster, host: str, old: str) -> None:
    """If flannel on a node still uses the old address, delete its pod and wait until the next one has taken over."""

    def has_left() -> bool:
        return old not in cluster.get("node", host)["metadata"]["annotations"].values()

    if has_left():
        return
    selectors = ("--selector=app=flannel", f"--field-selector=spec.nodeName={host}")
    cluster.kubectl_or_fail("delete", "pod", "--all-namespaces", *selectors, "--wait=false")
    cluster[host].wait_for(has_left, 180, "flannel has published the node's new address")


def _interface(address: str) -> str:
    return f"{address}/{prefix_length_of(ip_address(address))}"


def _update_backends(cluster: LabCluster, without: str = "") -> None:
    """Make the current addresses of the control plane nodes the backends of every HAProxy behind the VIP."""
    spec = cluster.spec
    if spec.endpoint != "vip":
        return
    backends = [
        (node, address)
        for node in spec.nodes
        for address in map(strip_prefix, cluster[node.name].configured_addresses())
        if address != without
    ]
    text = endpoint.local_haproxy(spec, backends)
    for machine in (cluster[node.name] for node in spec.nodes):
        if machine.read_text(endpoint.HAPROXY_FILE) != text:
            machine.write_text(endpoint.HAPROXY_FILE, text)
            if machine.is_on:
                machine.run_or_fail(["systemctl", "reload", "haproxy"])
