"""The flags of the user's etcd and API server on a lab of another version: which can be kept, and why one cannot."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.manifests.etcd import flags_of, is_etcd
from etcd_renumber.manifests.static_pod import container_of, process_of_pod
from etcd_renumber.model.change import Change, Member
from etcd_renumber.validation.etcd_flags import explain_missing_flag

COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
# What kubeadm writes by itself, from the addresses and paths that it is told.
OF_KUBEADM_WORDS = {
    "etcd": (
        "advertise-client-urls cert-file client-cert-auth data-dir experimental-initial-corrupt-check feature-gates"
        " experimental-watch-progress-notify-interval initial-advertise-peer-urls initial-cluster initial-cluster-state"
        " key-file listen-client-urls listen-metrics-urls listen-peer-urls name peer-cert-file peer-client-cert-auth"
        " peer-key-file peer-trusted-ca-file trusted-ca-file watch-progress-notify-interval"
    ),
    "kube-apiserver": (
        "advertise-address allow-privileged authorization-mode client-ca-file enable-bootstrap-token-auth etcd-cafile"
        " etcd-certfile etcd-keyfile etcd-servers insecure-port kubelet-client-certificate kubelet-client-key"
        " proxy-client-cert-file proxy-client-key-file requestheader-allowed-names requestheader-client-ca-file"
        " requestheader-extra-headers-prefix requestheader-group-headers requestheader-username-headers secure-port"
        " service-account-issuer service-account-key-file service-account-signing-key-file service-cluster-ip-range"
        " tls-cert-file tls-private-key-file"
    ),
}
OF_KUBEADM = {component: frozenset(words.split()) for component, words in OF_KUBEADM_WORDS.items()}
LISTS = ("feature-gates", "enable-admission-plugins", "disable-admission-plugins", "runtime-config")
# The lab cannot pull images, and has no policy that would admit its pods.
BLOCKING_PLUGINS = ("AlwaysPullImages", "PodSecurityPolicy", "SecurityContextDeny")
BLOCKS_PODS = "the lab's pods could not start"
PKI = r"/etc/kubernetes/pki/((etcd/)?[a-z-]+\.(crt|key)|sa\.(pub|key))"
# Files and folders that every host of kubeadm has.
HAS = re.compile(rf"{PKI}|/etc/kubernetes/(admin|controller-manager|scheduler)\.conf|/usr/libexec/kubernetes/\S*")


@dataclass(frozen=True)
class SupportedFlags:
    """What a program takes: names of flags, and the whole text of its --help."""

    flags: frozenset[str]
    text: str


def query_supported_flags(program: Path, used: Iterable[tuple[str, str]] = ()) -> SupportedFlags:
    """Return the flags in the program's --help, and those of `used` that it accepts although --help hides them.

    Deprecated flags are hidden, such as --insecure-port, which kubeadm 1.20 writes.
    """

    def help_with(*arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([program, "--help", *arguments], capture_output=True, text=True, check=False, timeout=60)

    text = help_with().stdout
    listed = set(re.findall(r"(?m)^\s+(?:-\w, )?--([a-z0-9.-]+)", text))
    hidden = {name for name, value in set(used) if name not in listed and not help_with(f"--{name}={value}").returncode}
    return SupportedFlags(frozenset(listed | hidden), text)


def manifest_of(change: Change, member: Member, component: str) -> str:
    """The text of its manifest before the change; empty where it has none."""
    every = [m.old for m in change.manifests[member.name] if not m.path]
    if component == "etcd":
        return next((text for text in every if is_etcd(text)), "")
    return next((text for text in every if process_of_pod(text).name == component[:15]), "")


def manifests_of(change: Change, component: str) -> dict[str, str]:
    """The same of every host that has one, apiservers of an etcd on hosts of its own included."""
    found = {m.name: manifest_of(change, m, component) for m in change.cluster.mapping.members}
    if component == "kube-apiserver":
        found |= {name: manifests.old for name, manifests in change.apiservers.items()}
    return {name: text for name, text in found.items() if text}


def flags(text: str) -> dict[str, str]:
    """The flags of a manifest's first container."""
    return flags_of(container_of(text)) if text else {}


def files_in(value: str) -> list[str]:
    """The absolute paths that a flag's value names."""
    return re.findall(r"(?:^|(?<=[,=;]))(?:file:/?/?)?(/[^,;]+)", value)


def select_lab_flags(
    change: Change, known: Mapping[str, SupportedFlags], etcd_minor: str
) -> tuple[dict[str, dict[str, str]], list[str]]:
    """(flags by component that kubeadm is told, why others are left out), of etcd and kube-apiserver.

    kubeadm has one list for all hosts: where hosts differ, the first one's counts.
    """
    arguments: dict[str, dict[str, str]] = {}
    left: list[str] = []
    for component, own in OF_KUBEADM.items():
        of_hosts = {host: flags(text) for host, text in manifests_of(change, component).items()}
        first = next(iter(of_hosts), "")
        for name, value in of_hosts.get(first, {}).items():
            if name in own:
                continue
            words = f"{component} --{name}={value}"
            differ = [host for host, given in of_hosts.items() if given.get(name) != value]
            if differ:
                left.append(f"{words} is set on {first}, but is different or missing on {', '.join(differ)}")
            if why := _why_not(change, component, name, value, known, etcd_minor):
                left.append(f"{words} was left out: {why}")
                continue
            blocking = blocking_plugins(name, value)
            left += [f"{component} --{name}: {plugin} was left out: {BLOCKS_PODS}" for plugin in blocking]
            usable = ",".join(item for item in value.split(",") if item not in blocking)
            taken, gone = _items(name, usable, known.get(component))
            left += [f"{component} --{name}: {item} was left out: this version does not support it" for item in gone]
            if taken:
                arguments.setdefault(component, {})[name] = taken
    return arguments, left


def blocking_plugins(flag: str, value: str) -> list[str]:
    """Return the admission plugins in this flag that would keep flannel, kube-proxy or the probes from starting."""
    return [item for item in value.split(",") if item in BLOCKING_PLUGINS and flag == "enable-admission-plugins"]


def _why_not(
    change: Change, component: str, name: str, value: str, known: Mapping[str, SupportedFlags], etcd_minor: str
) -> str:
    if files_in(value):
        return "it refers to files that are not in the facts"
    mapping = change.cluster.mapping
    addresses = [*(m.old for m in mapping.members), *(a.address for a in mapping.apiservers or ())]
    if any(re.search(rf"(?<![\w.]){re.escape(str(a))}(?![\w.])", value) for a in addresses):
        return "it contains the address of a host, but kubeadm uses one value for all hosts"
    if component == "etcd":
        return explain_missing_flag(name, etcd_minor)
    return "" if name in known[component].flags else "this version does not support it"


def _items(name: str, value: str, known: SupportedFlags | None) -> tuple[str, list[str]]:
    """What of a list this version knows, and the rest of it. Anything else is kept as it is."""
    if name not in LISTS[:3] or known is None:
        return value, []
    items = [item for item in value.split(",") if item]
    good = [i for i in items if re.search(rf"(?<![\w]){re.escape(i.partition('=')[0])}(?![\w])", known.text)]
    return ",".join(good), [i for i in items if i not in good]


def differences(yours: str, ours: str, moves: Iterable[str] = ()) -> list[str]:
    """Flags of a manifest that are other ones on the lab, or none: "--x", sorted. `moves` are flags not looked at."""
    a, b = flags(yours), flags(ours)
    return [f"--{name}" for name in sorted({*a, *b} - {*moves}) if a.get(name) != b.get(name)]
