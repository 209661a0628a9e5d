"""Plans the lab for a change folder: its versions, hosts and flags, and whether it can run the folder's own files."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from ipaddress import ip_address, ip_interface, ip_network
from typing import Any

from etcd_renumber.manifests.etcd import minor_of_image
from etcd_renumber.manifests.static_pod import container_of
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.binaries import etcd_download
from etcd_renumber.rehearsal.control_plane import cluster_move
from etcd_renumber.rehearsal.control_plane.compatibility import find_incompatibilities, minor
from etcd_renumber.rehearsal.control_plane.flags import (
    COMPONENTS,
    flags,
    manifests_of,
    query_supported_flags,
    select_lab_flags,
)
from etcd_renumber.rehearsal.kubeadm.releases import kubernetes, versions
from etcd_renumber.rehearsal.kubeadm.spec import ETCD_VERSIONS, ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.lab.addresses import last_free
from etcd_renumber.rehearsal.subnets import subnet_of

# The lab runs at most this many of the mapping's workers, because each needs its own kubelet and containerd.
MAX_WORKERS = 2
POD_NETWORKS = ("10.244.0.0/16", "172.30.0.0/16", "100.96.0.0/16", "198.18.0.0/16")
# Matches a Node name that the API accepts, such as "cp-1.example".
NODE_NAME = re.compile(r"[a-z0-9]([a-z0-9.-]*[a-z0-9])?")


@dataclass(frozen=True)
class LabPlan:
    """The lab cluster to start, and how it deviates from the user's cluster."""

    spec: ClusterSpec
    # Why this version of Kubernetes was chosen.
    version_reason: str
    # Why the change folder's own files cannot run on the lab. Empty if they can.
    incompatibilities: tuple[str, ...]
    # Notes on the user's flags that the lab does not use.
    omitted_flags: tuple[str, ...]
    # Whether the lab runs the cluster's own minor version of Kubernetes.
    same_minor: bool = False


def choose_version(images: Iterable[str], available: Iterable[str]) -> tuple[str, str]:
    """Return the Kubernetes version to run and the reason for it.

    This is the minor version of the API server images if it is available, or else the nearest one.
    """
    offered = sorted(available, key=minor, reverse=True)
    minors = _minors_of(images)
    if not minors:
        return offered[0], "the newest available version, because no kube-apiserver image tag contains a version"
    user_minor = minor(minors[0])
    chosen = min(offered, key=lambda v: abs(minor(v)[1] - user_minor[1]))
    mixed = f" (hosts differ: {', '.join(minors)})" if len(minors) > 1 else ""
    if minor(chosen) == user_minor:
        return chosen, f"your minor version, {minors[0]}{mixed}"
    return chosen, f"the nearest available version to your {minors[0]}{mixed}"


def is_same_minor(images: Iterable[str], version: str) -> bool:
    """Return whether `version` has the minor version of the oldest of these images."""
    minors = _minors_of(images)
    return bool(minors) and minor(minors[0]) == minor(version)


def _minors_of(images: Iterable[str]) -> list[str]:
    return sorted({minor_of_image(image) for image in images} - {""}, key=minor)


def images_of(change: Change) -> list[str]:
    """Return the image of each kube-apiserver."""
    return [str(container_of(text).get("image", "")) for text in manifests_of(change, "kube-apiserver").values()]


def version_of(change: Change) -> tuple[str, str]:
    """Return the Kubernetes version for this cluster's lab and the reason for it."""
    return choose_version(images_of(change), versions())


def nodes(change: Change) -> tuple[NodeSpec, ...]:
    """Return the hosts that run an API server.

    With stacked etcd, these are the members. With external etcd, they are separate hosts that keep their addresses.
    """
    return tuple(NodeSpec(a.name, a.address, a.address) for a in change.cluster.mapping.apiservers or ()) or members(
        change
    )


def members(change: Change) -> tuple[NodeSpec, ...]:
    """Return the hosts that run an etcd member."""
    return tuple(NodeSpec(m.name, m.old, m.new) for m in change.cluster.mapping.members)


def endpoint(text: str | None, change: Change) -> dict[str, Any]:
    """Convert the value of --endpoint to arguments for a Spec. Raises Refused if the lab cannot provide it."""
    api_nodes = nodes(change)
    hint = "use the DNS name and port of your controlPlaneEndpoint, or `none`"
    if text is None:
        return {"endpoint": "first" if change.cluster.mapping.endpoint else "lb"}
    if text == "none":
        if len(api_nodes) > 1:
            fact = f"--endpoint none: kubeadm cannot join {len(api_nodes)} control plane nodes without an endpoint"
            hint = "omit the option to use a load balancer in the lab, or give its NAME:PORT"
            raise Refused(Problem(fact, hint=hint, code="endpoint-required"))
        return {"endpoint": "none"}
    name, _, port = text.rpartition(":")
    if not port.isdecimal() or not 0 < int(port) < 65536 or not NODE_NAME.fullmatch(name):
        raise Refused(
            Problem(f"--endpoint {text} is not of the form NAME:PORT", hint=hint, code="invalid-endpoint-option")
        )
    if name in {node.name for node in (*members(change), *api_nodes)} or name == "localhost" or _is_address(name):
        fact = (
            f"--endpoint {text}: the lab's load balancer gets this name, "
            "so it must not be a host's name or an IP address"
        )
        raise Refused(Problem(fact, hint=hint, code="endpoint-name-unusable"))
    return {"endpoint": "lb", "name": name, "port": int(port)}


def _is_address(text: str) -> bool:
    try:
        return bool(ip_address(text))
    except ValueError:
        return False


def refuse_unsupported_cluster(change: Change) -> None:
    """Raise Refused with every property of the cluster that the kubeadm lab does not support."""
    problems = []
    hosts = dict.fromkeys((*members(change), *nodes(change)))
    for name in (*(host.name for host in hosts), *(w.name for w in change.cluster.mapping.workers[:MAX_WORKERS])):
        if not NODE_NAME.fullmatch(name):
            hint = "use only lower-case letters, digits, dots and hyphens"
            problems.append(Problem(f"{name!r} is not a valid Node name", hint=hint, code="invalid-node-name"))
    for host in hosts:
        if host.old.version == 6 or host.new.version == 6:
            fact = f"not supported yet: --control-plane with IPv6 addresses ({host.name})"
            problems.append(Problem(fact, code="control-plane-ipv6-unsupported"))
    hint = "rehearse without --control-plane"
    api_manifests = manifests_of(change, "kube-apiserver")
    for member in change.cluster.mapping.members:
        if change.cluster.facts[member.name].unit_files:
            fact = f"not supported yet: --control-plane with etcd as a systemd service ({member.name})"
            problems.append(Problem(fact, hint=hint, code="control-plane-service-unsupported"))
    for host in nodes(change):
        if host.name not in api_manifests:
            problems.append(
                Problem(f"{host.name} has no kube-apiserver manifest", hint=hint, code="control-plane-needs-apiserver")
            )
    if problems:
        raise Refused(*problems)


def plan_lab(change: Change, endpoint_option: str | None, report: Callable[[str], None]) -> LabPlan:
    """Plan the lab before any host is started, and fetch Kubernetes if it is not cached. May raise Refused."""
    refuse_unsupported_cluster(change)
    endpoint_arguments = endpoint(endpoint_option, change)
    version, version_reason = version_of(change)
    folder = kubernetes(version, report)
    supported = {
        name: query_supported_flags(folder / name, _flags_used(change, name))
        for name in COMPONENTS
        if (folder / name).exists()
    }
    same_minor = is_same_minor(images_of(change), version)
    etcd = _choose_etcd_minor(change, version, same_minor)
    reasons = find_incompatibilities(change, version, images_of(change), supported, etcd)
    if change.topology.moves_cluster:
        reasons.append(cluster_move.REASON)
    networks = _network_settings_of(change)
    machines = (*members(change), *nodes(change), *workers(change))
    pods = pod_network(networks.get("pods", ""), machines, networks.get("services", ""))
    if networks.get("pods", pods) != pods:
        reasons.append(f"the lab's flannel cannot use the pod network {networks['pods']}; it uses {pods}")
    networks["pods"] = pods
    spec = ClusterSpec(
        version,
        nodes(change),
        etcd=etcd,
        etcd_hosts=members(change) if change.cluster.mapping.apiservers else (),
        workers=workers(change),
        **networks,
        **endpoint_arguments,
    )
    if change.cluster.mapping.api_address and endpoint_option is None:
        spec = cluster_move.with_moving_vip(spec)
    if not reasons:
        return LabPlan(spec, version_reason, (), (), same_minor)
    arguments, omitted_flags = select_lab_flags(change, supported, spec.etcd_minor)
    return LabPlan(replace(spec, arguments=arguments), version_reason, tuple(reasons), tuple(omitted_flags), same_minor)


def _flags_used(change: Change, component: str) -> list[tuple[str, str]]:
    return [flag for text in manifests_of(change, component).values() for flag in flags(text).items()]


def workers(change: Change) -> tuple[NodeSpec, ...]:
    """Return the first two workers. One without addresses gets a free address in the first member's old subnet."""
    hosts = (*members(change), *nodes(change))
    subnet = subnet_of(hosts[0].old)
    taken = {a for node in hosts for a in (node.old, node.new)}
    lab_workers: list[NodeSpec] = []
    for worker in change.cluster.mapping.workers[:MAX_WORKERS]:
        if worker.old and worker.new:
            lab_workers.append(NodeSpec(worker.name, worker.old, worker.new))
            continue
        address = ip_interface(last_free(subnet, taken)).ip
        taken.add(address)
        lab_workers.append(NodeSpec(worker.name, address, address))
    return tuple(lab_workers)


def _choose_etcd_minor(change: Change, version: str, same_minor: bool) -> str:
    """Return the minor version of etcd for the lab.

    This is the user's own if it is available and the lab runs the user's minor version of Kubernetes. Otherwise, it is
    the one that belongs to the Kubernetes `version`.
    """
    minors = {minor_of_image(f.etcd.image) for f in change.cluster.facts.values() if f.etcd}
    user_minor = minors.pop() if len(minors) == 1 else ""
    return (
        user_minor
        if user_minor in etcd_download.MINORS and same_minor
        else ETCD_VERSIONS["{}.{}".format(*minor(version))]
    )


def _network_settings_of(change: Change) -> dict[str, Any]:
    """Return the service network, the pod network and etcd's data directory, if the first host's manifests set them."""
    components = ("kube-apiserver", "kube-controller-manager")
    api, manager = (flags(next(iter(manifests_of(change, c).values()), "")) for c in components)
    networks = {"services": api.get("service-cluster-ip-range", ""), "pods": manager.get("cluster-cidr", "")}
    etcd = change.cluster.facts[change.cluster.mapping.members[0].name].etcd
    data = {"data_dir": etcd.data_dir} if etcd else {}
    return data | {key: value for key, value in networks.items() if _is_ipv4_network(value)}


def pod_network(requested: str, hosts: Iterable[NodeSpec], services: str) -> str:
    """Return the user's pod network if flannel can route it, or else another one.

    flannel needs a /24 for each node, and a network that overlaps neither the hosts' subnets nor the Services.
    """
    taken = [ip_network(subnet_of(a)) for host in hosts for a in (host.old, host.new)]
    taken.append(ip_network(services or ClusterSpec.services))
    for candidate in map(ip_network, filter(None, (requested, *POD_NETWORKS))):
        if candidate.prefixlen <= 20 and not any(candidate.overlaps(other) for other in taken):
            return str(candidate)
    fact = f"the lab has no free pod network: {', '.join(POD_NETWORKS)} are all in use"
    raise Refused(Problem(fact, hint="rehearse without --control-plane", code="no-free-pod-network"))


def _is_ipv4_network(text: str) -> bool:
    try:
        return ip_network(text).version == 4
    except ValueError:
        return False
