"""What a reader of the report must know: what was not like the cluster of the facts, and what it ran on."""

from __future__ import annotations

from etcd_renumber.model.change import Change
from etcd_renumber.rehearsal.control_plane import cluster_move
from etcd_renumber.rehearsal.control_plane.flags import COMPONENTS, differences, manifests_of
from etcd_renumber.rehearsal.control_plane.lab_plan import LabPlan
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from etcd_renumber.rehearsal.limitations import describe_skipped_workers

# Flags that hold nothing but what the lab is told, or what every cluster has as its own.
OWN = ("initial-cluster", "initial-cluster-state")


def describe_differences(wanted: LabPlan, own: bool, why_not: list[str], yours: Change, ours: Change) -> list[str]:
    """Everything, most important first."""
    spec, found = wanted.spec, []
    if not wanted.same_minor:
        found.append(f"Kubernetes {spec.version}: {wanted.why}")
    if own:
        found.append(
            "the change folder's runbooks and manifests ran unmodified; the lab's programs ran under your image names"
        )
    elif yours.topology.moves_cluster:
        found += cluster_move.differences(yours, ours)
    else:
        found.append(
            "the change folder's files were NOT run: the same mapping was rendered with the same templates from the lab's "
            "facts; the runbooks differ only in their values, and the manifests are those of this version of kubeadm"
        )
    if not own:
        found += [f"reason: {text}" for text in why_not]
        found += wanted.left_out
        found += _flags(yours, ours)
    found.append(_endpoint(spec))
    found.append("certificates: issued by kubeadm for the lab; none of your keys were used")
    if own:
        found.append("openssl: the real program, except that it prints the reviewed fingerprint for the lab's etcd CA")
    found.append(
        "kubelet runs with --node-ip, which the facts do not show; the Nodes have no taints; the lab has at most two workers"
    )
    found += describe_skipped_workers(yours, [w.name for w in spec.workers])
    found.append(
        "the pod network is flannel with VXLAN and kube-proxy uses iptables, regardless of what your cluster uses"
    )
    if not yours.topology.moves_cluster:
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
            found.append(f"{component} flags that are different, missing or added in the lab: {', '.join(names)}")
    return found


def _endpoint(spec: ClusterSpec) -> str:
    if spec.endpoint == "none":
        return "there is no control plane endpoint, as requested: every client connects to its own host"
    if spec.endpoint == "vip":
        return f"the API's address is a VIP of the lab on keepalived and HAProxy; it moves from {spec.vip} to {spec.new_vip}"
    if spec.endpoint == "first":
        return f"the control plane endpoint is {spec.control_plane_endpoint}, the address of the first host, as in the mapping"
    return (
        f"the control plane endpoint is {spec.control_plane_endpoint}, a load balancer in the lab (HAProxy) with the old and "
        "new address of every host; your load balancer also needs the new addresses"
    )


def assumed(spec: ClusterSpec, has_dns: bool) -> tuple[str, ...]:
    """Return what the rehearsal ran on."""
    dns = "CoreDNS" if has_dns else "no cluster DNS, because CoreDNS is not available on this machine"
    return (
        f"network: one link with {', '.join(spec.subnets)} and a router between them; no firewall; promote_secondaries on",
        "nodes: Debian 12 with systemd, netplan and containerd, each in namespaces of this machine and on its kernel",
        f"Kubernetes: kubeadm, kubelet, the control plane, etcd, kube-proxy, flannel, {dns}",
        "data: a new cluster with the probe pods and the data written during the rehearsal; the nodes' disks are in memory",
    )
