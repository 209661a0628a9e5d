"""Describes the lab for the report: its environment, and how it differs from the user's cluster."""

from __future__ import annotations

from etcd_renumber.model.change import Change
from etcd_renumber.rehearsal.control_plane import cluster_move
from etcd_renumber.rehearsal.control_plane.flags import COMPONENTS, differences, manifests_of
from etcd_renumber.rehearsal.control_plane.lab_plan import LabPlan
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from etcd_renumber.rehearsal.limitations import describe_skipped_workers

# These flags are not compared: their values come from the lab's configuration or are specific to each cluster.
IGNORED_FLAGS = ("initial-cluster", "initial-cluster-state")


def describe_differences(
    lab_plan: LabPlan, runs_user_files: bool, incompatibilities: list[str], user_change: Change, lab_change: Change
) -> list[str]:
    """Return all differences between the lab and the user's cluster, the most important first."""
    spec = lab_plan.spec
    notes = []
    if not lab_plan.same_minor:
        notes.append(f"Kubernetes {spec.version}: {lab_plan.version_reason}")
    if runs_user_files:
        notes.append(
            "the change folder's runbooks and manifests ran unmodified; the lab's programs ran under your image names"
        )
    elif user_change.topology.moves_cluster:
        notes += cluster_move.differences(user_change, lab_change)
    else:
        notes.append(
            "the change folder's files were NOT run: the same mapping was rendered with the same templates from "
            "the lab's facts; the runbooks differ only in their values, "
            "and the manifests are those of this version of kubeadm"
        )
    if not runs_user_files:
        notes += [f"reason: {text}" for text in incompatibilities]
        notes += lab_plan.omitted_flags
        notes += _describe_flags(user_change, lab_change)
    notes.append(_describe_endpoint(spec))
    notes.append("certificates: issued by kubeadm for the lab; none of your keys were used")
    if runs_user_files:
        notes.append("openssl: the real program, except that it prints the reviewed fingerprint for the lab's etcd CA")
    notes.append(
        "kubelet runs with --node-ip, which the facts do not show; the Nodes have no taints; "
        "the lab has at most two workers"
    )
    notes += describe_skipped_workers(user_change, [w.name for w in spec.workers])
    notes.append(
        "the pod network is flannel with VXLAN and kube-proxy uses iptables, regardless of what your cluster uses"
    )
    if not user_change.topology.moves_cluster:
        notes.append(
            "the lab performed the manual steps of RUNBOOK.md: it changed addresses and default routes, restarted "
            "flannel on each moved node, and replaced an old address in kube-proxy's ConfigMap"
        )
    return notes


def _describe_flags(user_change: Change, lab_change: Change) -> list[str]:
    """Describe the flags that differ for each component, on the first host that runs it."""
    notes = []
    for component in COMPONENTS:
        user_manifest, lab_manifest = (
            next(iter(manifests_of(change, component).values()), "") for change in (user_change, lab_change)
        )
        if names := differences(user_manifest, lab_manifest, IGNORED_FLAGS):
            notes.append(f"{component} flags that are different, missing or added in the lab: {', '.join(names)}")
    return notes


def _describe_endpoint(spec: ClusterSpec) -> str:
    if spec.endpoint == "none":
        return "there is no control plane endpoint, as requested: every client connects to its own host"
    if spec.endpoint == "vip":
        return (
            "the API's address is a VIP of the lab on keepalived and HAProxy; "
            f"it moves from {spec.vip} to {spec.new_vip}"
        )
    if spec.endpoint == "first":
        return (
            f"the control plane endpoint is {spec.control_plane_endpoint}, "
            "the address of the first host, as in the mapping"
        )
    return (
        f"the control plane endpoint is {spec.control_plane_endpoint}, a load balancer in the lab (HAProxy) "
        "with the old and new address of every host; your load balancer also needs the new addresses"
    )


def describe_environment(spec: ClusterSpec, has_dns: bool) -> tuple[str, ...]:
    """Return a description of the environment that the rehearsal ran in."""
    dns = "CoreDNS" if has_dns else "no cluster DNS, because CoreDNS is not available on this machine"
    return (
        f"network: one link with {', '.join(spec.subnets)} and a router between them; "
        "no firewall; promote_secondaries on",
        "nodes: Debian 12 with systemd, netplan and containerd, each in namespaces of this machine and on its kernel",
        f"Kubernetes: kubeadm, kubelet, the control plane, etcd, kube-proxy, flannel, {dns}",
        "data: a new cluster with the probe pods and the data written during the rehearsal; "
        "the nodes' disks are in memory",
    )
