"""What stands against running the folder's own manifests on the lab, byte for byte."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import PurePosixPath

import yaml

from etcd_renumber.manifests.etcd import minor_of_image
from etcd_renumber.manifests.static_pod import command_line_of, container_of
from etcd_renumber.model.change import Change, Member
from etcd_renumber.planning.plan import moved_before
from etcd_renumber.rehearsal.control_plane.flags import (
    BLOCKS_PODS,
    COMPONENTS,
    HAS,
    SupportedFlags,
    blocking_plugins,
    files_in,
    flags,
    manifest_of,
)
from etcd_renumber.validation.etcd_flags import explain_missing_flag

PORTS = {"secure-port": ("kube-apiserver", "6443")}


def minor(version: str) -> tuple[int, int]:
    """(1, 24) of "1.24.17"."""
    major, number, *_ = version.split(".")
    return int(major), int(number)


def find_incompatibilities(
    change: Change, version: str, images: list[str], known: Mapping[str, SupportedFlags], etcd: str
) -> list[str]:
    """Every reason, each once, with the first host that has it; none where the manifests can run as they are."""
    return [*_versions_against(change, version, images, etcd), *_manifests_against(change, known, etcd)]


def _versions_against(change: Change, version: str, images: list[str], etcd: str) -> list[str]:
    found = []
    if change.cluster.mapping.apiservers:
        found.append(
            "etcd is external, so the facts contain only the kube-apiserver manifest of the control plane nodes"
        )
    if {minor_of_image(image) for image in images} != {"{}.{}".format(*minor(version))}:
        found.append(f"Kubernetes {version} is not the minor version of the cluster's images")
    etcds = {f.etcd.image for f in change.cluster.facts.values() if f.etcd}
    found += [
        f"etcd {etcd} is not the minor version of {image}" for image in sorted(etcds) if minor_of_image(image) != etcd
    ]
    return found


def _manifests_against(change: Change, known: Mapping[str, SupportedFlags], etcd: str) -> list[str]:
    found: dict[str, str] = {}
    if change.cluster.mapping.apiservers:
        return []
    for member in change.cluster.mapping.members:
        for text in _reasons(change, member, known, etcd):
            found.setdefault(text, member.name)
    return [f"{text} ({name})" for text, name in found.items()]


def _reasons(change: Change, member: Member, known: Mapping[str, SupportedFlags], etcd: str) -> Iterable[str]:
    if member.name in moved_before(change):
        yield "the etcd manifest already uses the new address, but the lab starts on the old addresses"
    texts = {component: manifest_of(change, member, component) for component in COMPONENTS}
    yield from (f"there is no manifest for {component}" for component, text in texts.items() if not text)
    for manifest in change.manifests[member.name]:
        if manifest.old not in texts.values():
            yield f"{manifest.file}: its program is not available in the lab"
    for component, text in texts.items():
        if text:
            yield from _pod(component, text)
            yield from _flags_against(component, flags(text), known.get(component), etcd, change, member)


def _pod(component: str, text: str) -> Iterable[str]:
    spec = yaml.safe_load(text)["spec"]
    words = command_line_of(container_of(text))
    if len(spec["containers"]) > 1 or spec.get("initContainers"):
        yield f"{component} has more than one container"
    if not words or PurePosixPath(words[0]).name != component:
        yield f"{component} is started by {words[0] if words else 'its image'}"
    if container_of(text).get("imagePullPolicy") == "Always":
        yield f"{component}: imagePullPolicy is Always, but images cannot be pulled in the lab"
    for volume in spec.get("volumes") or []:
        host = volume.get("hostPath") or {}
        if host.get("type") in ("File", "Directory", "Socket") and not HAS.fullmatch(str(host.get("path"))):
            yield f"{component} mounts {host['path']}, which is not in the facts"


def _flags_against(
    component: str, given: Mapping[str, str], known: SupportedFlags | None, etcd: str, change: Change, member: Member
) -> Iterable[str]:
    facts = change.cluster.facts[member.name].etcd
    for name, value in given.items():
        port_of, usual = PORTS.get(name, ("", ""))
        if port_of == component and value != usual:
            yield f"{component} --{name}={value}: the lab uses {usual}"
        if any(not HAS.fullmatch(path) for path in files_in(value)) and name != "data-dir":
            yield f"{component} --{name}={value} refers to files that are not in the facts"
        for plugin in blocking_plugins(name, value):
            yield f"{component} --{name} includes {plugin}: {BLOCKS_PODS}"
        why = explain_missing_flag(name, etcd) if component == "etcd" else ""
        if why or (known and component != "etcd" and name not in known.flags):
            yield f"{component} --{name}: {why or 'this version does not support it'}"
    if component == "etcd" and facts and (facts.peer_port, facts.client_port) != (2380, 2379):
        yield f"etcd uses the ports {facts.peer_port} and {facts.client_port}, but kubeadm uses 2380 and 2379"
