"""What a reader of the report must know: what was not like the cluster of the facts, and what it ran on."""

from __future__ import annotations

from etcd_renumber.model.change import Change
from etcd_renumber_rehearsal.control_plane.flags import COMPONENTS, differences, manifests_of
from etcd_renumber_rehearsal.control_plane.wanted import Wanted
from etcd_renumber_rehearsal.kubeadm.spec import Spec
from etcd_renumber_rehearsal.replica_hosts import without_workers

# Flags that hold nothing but what the replica is told, or what every cluster has as its own.
OWN = ("initial-cluster", "initial-cluster-state")


def unlike(wanted: Wanted, own: bool, why_not: list[str], yours: Change, ours: Change) -> list[str]:
    """Everything, most important first."""
    spec, found = wanted.spec, []
    if not wanted.why.startswith("your minor"):
        found.append(f"Kubernetes {spec.version}: {wanted.why}")
    if own:
        found.append(
            "the runbooks and manifests are the folder's own, byte for byte; programs built here run under the names of your images"
        )
    else:
        found.append(
            "NOT the folder's own bytes: the same mapping was rendered from the replica's own facts by the same templates; "
            "the runbooks are the folder's except for their values, the manifests are kubeadm's of this version"
        )
        found += [f"why not the folder's own: {text}" for text in why_not]
        found += wanted.left_out
        found += _flags(yours, ours)
    found.append(_endpoint(spec))
    found.append("certificates: made by kubeadm for the replica; no key of yours was used")
    if own:
        found.append(
            "openssl: shows the replica's etcd CA as the reviewed one, and answers for itself in everything else"
        )
    found.append(
        "kubelet has --node-ip, which the facts do not show; the Nodes have no taints; at most two workers of the mapping are there"
    )
    found += without_workers(yours, [w.name for w in spec.workers])
    found.append("the pod network is flannel with VXLAN and kube-proxy uses iptables, whatever your cluster has")
    found.append(
        "the lab performed the manual steps of RUNBOOK.md: it changed addresses and default routes, restarted "
        "flannel on each moved node, and replaced an old address in kube-proxy's ConfigMap"
    )
    return found


def _flags(yours: Change, ours: Change) -> list[str]:
    """Per component: the flags that differ on the first host that has it."""
    found = []
    for component in COMPONENTS:
        mine, here = (next(iter(manifests_of(change, component).values()), "") for change in (yours, ours))
        if names := differences(mine, here, OWN):
            found.append(f"flags of {component} that differ here, or are only on one side: {', '.join(names)}")
    return found


def _endpoint(spec: Spec) -> str:
    if spec.endpoint == "none":
        return "no control plane endpoint, as you said: every client calls its own host"
    if spec.endpoint == "first":
        return f"the control plane's endpoint is {spec.control_plane_endpoint}, the address of the first host, as the mapping says"
    return (
        f"the control plane's endpoint is {spec.control_plane_endpoint}, a balancer of the replica (haproxy) with both addresses "
        "of every host; yours must have the new ones too"
    )


def assumed(spec: Spec, has_dns: bool) -> tuple[str, ...]:
    """Return what the rehearsal ran on."""
    dns = "CoreDNS" if has_dns else "no cluster DNS, because CoreDNS is not available on this machine"
    return (
        f"network: one link with {', '.join(spec.subnets)} and a router between them; no firewall; promote_secondaries on",
        "nodes: Debian 12 with systemd, netplan and containerd, each in namespaces of this machine and on its kernel",
        f"Kubernetes: kubeadm, kubelet, the control plane, etcd, kube-proxy, flannel, {dns}",
        "data: a new cluster with the probe pods and what the writers wrote; the nodes' disks are in memory",
    )
