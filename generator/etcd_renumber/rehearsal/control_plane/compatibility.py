"""Finds the reasons why the change folder's manifests cannot run unmodified on the lab."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import PurePosixPath

import yaml

from etcd_renumber.manifests.etcd import minor_of_image
from etcd_renumber.manifests.static_pod import command_line_of, container_of
from etcd_renumber.model.change import Change
from etcd_renumber.model.mapping import Member
from etcd_renumber.planning.plan import already_moved_members_of
from etcd_renumber.rehearsal.control_plane.flags import (
    BLOCKS_PODS,
    COMPONENTS,
    KUBEADM_PATH,
    SupportedFlags,
    blocking_plugins,
    files_in,
    flags,
    manifest_of,
)
from etcd_renumber.validation.etcd_flags import explain_missing_flag

PORTS = {"secure-port": ("kube-apiserver", "6443")}


def minor(version: str) -> tuple[int, int]:
    """Return the major and minor numbers of a version, such as (1, 24) for "1.24.17"."""
    major, number, *_ = version.split(".")
    return int(major), int(number)


def find_incompatibilities(
    change: Change, version: str, images: list[str], supported: Mapping[str, SupportedFlags], etcd: str
) -> list[str]:
    """Return the reasons why the manifests cannot run unmodified, or an empty list if they can.

    Each reason appears once, with the first host that it applies to.
    """
    return [*_check_versions(change, version, images, etcd), *_check_manifests(change, supported, etcd)]


def _check_versions(change: Change, version: str, images: list[str], etcd: str) -> list[str]:
    reasons = []
    if change.cluster.mapping.apiservers:
        reasons.append(
            "etcd is external, so the facts contain only the kube-apiserver manifest of the control plane nodes"
        )
    if {minor_of_image(image) for image in images} != {"{}.{}".format(*minor(version))}:
        reasons.append(f"Kubernetes {version} is not the minor version of the cluster's images")
    etcd_images = {facts.etcd.image for facts in change.cluster.facts.values() if facts.etcd}
    reasons += [
        f"etcd {etcd} is not the minor version of {image}"
        for image in sorted(etcd_images)
        if minor_of_image(image) != etcd
    ]
    return reasons


def _check_manifests(change: Change, supported: Mapping[str, SupportedFlags], etcd: str) -> list[str]:
    first_hosts: dict[str, str] = {}
    if change.cluster.mapping.apiservers:
        return []
    for member in change.cluster.mapping.members:
        for reason in _check_member(change, member, supported, etcd):
            first_hosts.setdefault(reason, member.name)
    return [f"{reason} ({name})" for reason, name in first_hosts.items()]


def _check_member(change: Change, member: Member, supported: Mapping[str, SupportedFlags], etcd: str) -> Iterable[str]:
    if member.name in already_moved_members_of(change):
        yield "the etcd manifest already uses the new address, but the lab starts on the old addresses"
    texts = {component: manifest_of(change, member, component) for component in COMPONENTS}
    yield from (f"there is no manifest for {component}" for component, text in texts.items() if not text)
    for manifest in change.manifests[member.name]:
        if manifest.old not in texts.values():
            yield f"{manifest.file}: its program is not available in the lab"
    for component, text in texts.items():
        if text:
            yield from _check_pod(component, text)
            yield from _check_flags(component, flags(text), supported.get(component), etcd, change, member)


def _check_pod(component: str, text: str) -> Iterable[str]:
    spec = yaml.safe_load(text)["spec"]
    command = command_line_of(container_of(text))
    if len(spec["containers"]) > 1 or spec.get("initContainers"):
        yield f"{component} has more than one container"
    if not command or PurePosixPath(command[0]).name != component:
        yield f"{component} is started by {command[0] if command else 'its image'}"
    if container_of(text).get("imagePullPolicy") == "Always":
        yield f"{component}: imagePullPolicy is Always, but images cannot be pulled in the lab"
    for volume in spec.get("volumes") or []:
        host_path = volume.get("hostPath") or {}
        must_exist = host_path.get("type") in ("File", "Directory", "Socket")
        if must_exist and not KUBEADM_PATH.fullmatch(str(host_path.get("path"))):
            yield f"{component} mounts {host_path['path']}, which is not in the facts"


def _check_flags(
    component: str,
    manifest_flags: Mapping[str, str],
    supported: SupportedFlags | None,
    etcd: str,
    change: Change,
    member: Member,
) -> Iterable[str]:
    facts = change.cluster.facts[member.name].etcd
    for name, value in manifest_flags.items():
        port_owner, default_port = PORTS.get(name, ("", ""))
        if port_owner == component and value != default_port:
            yield f"{component} --{name}={value}: the lab uses {default_port}"
        if any(not KUBEADM_PATH.fullmatch(path) for path in files_in(value)) and name != "data-dir":
            yield f"{component} --{name}={value} refers to files that are not in the facts"
        for plugin in blocking_plugins(name, value):
            yield f"{component} --{name} includes {plugin}: {BLOCKS_PODS}"
        reason = explain_missing_flag(name, etcd) if component == "etcd" else ""
        if reason or (supported and component != "etcd" and name not in supported.flags):
            yield f"{component} --{name}: {reason or 'this version does not support it'}"
    if component == "etcd" and facts and (facts.peer_port, facts.client_port) != (2380, 2379):
        yield f"etcd uses the ports {facts.peer_port} and {facts.client_port}, but kubeadm uses 2380 and 2379"
