"""The lab that a change folder asks for: its version, its hosts, its flags; and what stands against its own bytes."""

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
from etcd_renumber.rehearsal.subnets import prefix_length_of

WORKERS = 2  # of the mapping, at most: each is one more kubelet and containerd
POD_NETWORKS = ("10.244.0.0/16", "172.30.0.0/16", "100.96.0.0/16", "198.18.0.0/16")
NODE = re.compile(r"[a-z0-9]([a-z0-9.-]*[a-z0-9])?")  # what the API takes as a Node's name


@dataclass(frozen=True)
class LabPlan:
    """`why`: where the version comes from. `against`: why the folder's own bytes cannot run; empty where they can."""

    spec: ClusterSpec
    why: str
    against: tuple[str, ...]
    left_out: tuple[str, ...]
    same_minor: bool = False  # the lab runs the cluster's own minor version of Kubernetes


def choose_version(images: Iterable[str], every: Iterable[str]) -> tuple[str, str]:
    """(the version to run, why it is this one): the minor of the API servers' images, else the nearest one."""
    offered = sorted(every, key=minor, reverse=True)
    found = _minors(images)
    if not found:
        return offered[0], "the newest available version, because no kube-apiserver image tag contains a version"
    mine = minor(found[0])
    chosen = min(offered, key=lambda v: abs(minor(v)[1] - mine[1]))
    mixed = f" (hosts differ: {', '.join(found)})" if len(found) > 1 else ""
    if minor(chosen) == mine:
        return chosen, f"your minor version, {found[0]}{mixed}"
    return chosen, f"the nearest available version to your {found[0]}{mixed}"


def is_same_minor(images: Iterable[str], version: str) -> bool:
    """Return whether `version` has the minor version of the oldest of these images."""
    found = _minors(images)
    return bool(found) and minor(found[0]) == minor(version)


def _minors(images: Iterable[str]) -> list[str]:
    return sorted({minor_of_image(image) for image in images} - {""}, key=minor)


def images_of(change: Change) -> list[str]:
    """Those of every kube-apiserver."""
    return [str(container_of(text).get("image", "")) for text in manifests_of(change, "kube-apiserver").values()]


def version_of(change: Change) -> tuple[str, str]:
    """The version that a lab of this cluster has, and why."""
    return choose_version(images_of(change), versions())


def nodes(change: Change) -> tuple[NodeSpec, ...]:
    """The hosts with an apiserver: the members, or those that call an etcd on hosts of its own and keep their addresses."""
    return tuple(NodeSpec(a.name, a.address, a.address) for a in change.cluster.mapping.apiservers or ()) or members(
        change
    )


def members(change: Change) -> tuple[NodeSpec, ...]:
    """The hosts with a member of etcd."""
    return tuple(NodeSpec(m.name, m.old, m.new) for m in change.cluster.mapping.members)


def endpoint(text: str | None, change: Change) -> dict[str, Any]:
    """What --endpoint says, for a Spec. Raises Refused for what cannot be had."""
    there = nodes(change)
    hint = "use the DNS name and port of your controlPlaneEndpoint, or `none`"
    if text is None:
        return {"endpoint": "first" if change.cluster.mapping.endpoint else "lb"}
    if text == "none":
        if len(there) > 1:
            fact = f"--endpoint none: kubeadm cannot join {len(there)} control plane nodes without an endpoint"
            hint = "omit the option to use a load balancer in the lab, or give its NAME:PORT"
            raise Refused(Problem(fact, hint=hint, code="endpoint-required"))
        return {"endpoint": "none"}
    name, _, port = text.rpartition(":")
    if not port.isdecimal() or not 0 < int(port) < 65536 or not NODE.fullmatch(name):
        raise Refused(
            Problem(f"--endpoint {text} is not of the form NAME:PORT", hint=hint, code="invalid-endpoint-option")
        )
    if name in {node.name for node in (*members(change), *there)} or name == "localhost" or _is_address(name):
        fact = f"--endpoint {text}: the lab's load balancer gets this name, so it must not be a host's name or an IP address"
        raise Refused(Problem(fact, hint=hint, code="endpoint-name-unusable"))
    return {"endpoint": "lb", "name": name, "port": int(port)}


def _is_address(text: str) -> bool:
    try:
        return bool(ip_address(text))
    except ValueError:
        return False


def refuse_unsupported_cluster(change: Change) -> None:
    """Raises Refused with everything that no real control plane of ours can show."""
    problems = []
    hosts = dict.fromkeys((*members(change), *nodes(change)))
    for name in (*(host.name for host in hosts), *(w.name for w in change.cluster.mapping.workers[:WORKERS])):
        if not NODE.fullmatch(name):
            hint = "use only lower-case letters, digits, dots and hyphens"
            problems.append(Problem(f"{name!r} is not a valid Node name", hint=hint, code="invalid-node-name"))
    for host in hosts:
        if host.old.version == 6 or host.new.version == 6:
            fact = f"not supported yet: --control-plane with IPv6 addresses ({host.name})"
            problems.append(Problem(fact, code="control-plane-ipv6-unsupported"))
    hint, with_api = "rehearse without --control-plane", manifests_of(change, "kube-apiserver")
    for m in change.cluster.mapping.members:
        if change.cluster.facts[m.name].unit_files:
            fact = f"not supported yet: --control-plane with etcd as a systemd service ({m.name})"
            problems.append(Problem(fact, hint=hint, code="control-plane-service-unsupported"))
    for host in nodes(change):
        if host.name not in with_api:
            problems.append(
                Problem(f"{host.name} has no kube-apiserver manifest", hint=hint, code="control-plane-needs-apiserver")
            )
    if problems:
        raise Refused(*problems)


def plan_lab(change: Change, asked: str | None, tell: Callable[[str], None]) -> LabPlan:
    """Everything, before any host is there. What is not built yet is built now. Raises Refused."""
    refuse_unsupported_cluster(change)
    how = endpoint(asked, change)
    version, why = version_of(change)
    folder = kubernetes(version, tell)
    known = {
        name: query_supported_flags(folder / name, _flags_used(change, name))
        for name in COMPONENTS
        if (folder / name).exists()
    }
    same_minor = is_same_minor(images_of(change), version)
    etcd = _etcd(change, version, same_minor)
    reasons = find_incompatibilities(change, version, images_of(change), known, etcd)
    if change.topology.moves_cluster:
        reasons.append(cluster_move.REASON)
    networks = _networks(change)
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
        **how,
    )
    if change.cluster.mapping.api_address and asked is None:
        spec = cluster_move.with_moving_vip(spec)
    if not reasons:
        return LabPlan(spec, why, (), (), same_minor)
    arguments, left = select_lab_flags(change, known, spec.etcd_minor)
    return LabPlan(replace(spec, arguments=arguments), why, tuple(reasons), tuple(left), same_minor)


def _flags_used(change: Change, component: str) -> list[tuple[str, str]]:
    return [flag for text in manifests_of(change, component).values() for flag in flags(text).items()]


def workers(change: Change) -> tuple[NodeSpec, ...]:
    """Return the first two workers. One without addresses gets a free one beside the first member's old address."""
    there = (*members(change), *nodes(change))
    subnet = str(ip_network(f"{there[0].old}/{prefix_length_of(there[0].old)}", strict=False))
    taken = {a for node in there for a in (node.old, node.new)}
    found: list[NodeSpec] = []
    for one in change.cluster.mapping.workers[:WORKERS]:
        if one.old and one.new:
            found.append(NodeSpec(one.name, one.old, one.new))
            continue
        address = ip_interface(last_free(subnet, taken)).ip
        taken.add(address)
        found.append(NodeSpec(one.name, address, address))
    return tuple(found)


def _etcd(change: Change, version: str, same_minor: bool) -> str:
    """The user's own minor with the user's own Kubernetes, else the one that belongs to the version."""
    minors = {minor_of_image(f.etcd.image) for f in change.cluster.facts.values() if f.etcd}
    mine = minors.pop() if len(minors) == 1 else ""
    return mine if mine in etcd_download.MINORS and same_minor else ETCD_VERSIONS["{}.{}".format(*minor(version))]


def _networks(change: Change) -> dict[str, Any]:
    """Networks and etcd's folder, as far as the first host's manifests say them."""
    components = ("kube-apiserver", "kube-controller-manager")
    api, manager = (flags(next(iter(manifests_of(change, c).values()), "")) for c in components)
    found = {"services": api.get("service-cluster-ip-range", ""), "pods": manager.get("cluster-cidr", "")}
    etcd = change.cluster.facts[change.cluster.mapping.members[0].name].etcd
    data = {"data_dir": etcd.data_dir} if etcd else {}
    return data | {key: value for key, value in found.items() if _is_network(value)}


def pod_network(given: str, hosts: Iterable[NodeSpec], services: str) -> str:
    """Return the user's pod network if flannel can route it, or else another one.

    flannel needs a /24 for each node, and a network that overlaps neither the hosts' subnets nor the Services.
    """
    taken = [ip_network(f"{a}/{prefix_length_of(a)}", strict=False) for host in hosts for a in (host.old, host.new)]
    taken.append(ip_network(services or ClusterSpec.services))
    for candidate in map(ip_network, filter(None, (given, *POD_NETWORKS))):
        if candidate.prefixlen <= 20 and not any(candidate.overlaps(other) for other in taken):
            return str(candidate)
    fact = f"the lab has no free pod network: {', '.join(POD_NETWORKS)} are all in use"
    raise Refused(Problem(fact, hint="rehearse without --control-plane", code="no-free-pod-network"))


def _is_network(text: str) -> bool:
    try:
        return ip_network(text).version == 4
    except ValueError:
        return False
