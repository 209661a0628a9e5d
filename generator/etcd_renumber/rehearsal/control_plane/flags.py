"""Decides which of the user's etcd and API server flags a lab with another version can keep."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.manifests.etcd import flags_of, is_etcd
from etcd_renumber.manifests.static_pod import container_of, process_of_pod
from etcd_renumber.model.change import Change
from etcd_renumber.model.mapping import Member
from etcd_renumber.validation.etcd_flags import explain_missing_flag

COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
# The flags that kubeadm generates from the addresses and paths in its configuration.
KUBEADM_FLAG_NAMES = {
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
KUBEADM_FLAGS = {component: frozenset(names.split()) for component, names in KUBEADM_FLAG_NAMES.items()}
# Flags with a comma-separated list whose valid items appear in --help.
LIST_FLAGS = ("feature-gates", "enable-admission-plugins", "disable-admission-plugins")
# The lab cannot pull images, and has no policy that would admit its pods.
BLOCKING_PLUGINS = ("AlwaysPullImages", "PodSecurityPolicy", "SecurityContextDeny")
BLOCKS_PODS = "the lab's pods could not start"
PKI = r"/etc/kubernetes/pki/((etcd/)?[a-z-]+\.(crt|key)|sa\.(pub|key))"
# Matches the files and folders that every kubeadm host has, such as /etc/kubernetes/pki/ca.crt.
KUBEADM_PATH = re.compile(
    rf"{PKI}|/etc/kubernetes/(admin|controller-manager|scheduler)\.conf|/usr/libexec/kubernetes/\S*"
)


@dataclass(frozen=True)
class SupportedFlags:
    """The names of the flags that a program accepts, and the full text of its --help."""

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
    """Return the component's manifest on this member before the change, or "" if it has none."""
    texts = [m.old for m in change.manifests[member.name] if not m.path]
    if component == "etcd":
        return next((text for text in texts if is_etcd(text)), "")
    return next((text for text in texts if process_of_pod(text).name == component[:15]), "")


def manifests_of(change: Change, component: str) -> dict[str, str]:
    """Return the component's manifest for each host that has one, including the API servers of an external etcd."""
    texts = {m.name: manifest_of(change, m, component) for m in change.cluster.mapping.members}
    if component == "kube-apiserver":
        texts |= {name: manifests.old for name, manifests in change.apiservers.items()}
    return {name: text for name, text in texts.items() if text}


def flags(text: str) -> dict[str, str]:
    """Return the flags of a manifest's first container."""
    return flags_of(container_of(text)) if text else {}


def files_in(value: str) -> list[str]:
    """Return the absolute paths in a flag's value."""
    return re.findall(r"(?:^|(?<=[,=;]))(?:file:/?/?)?(/[^,;]+)", value)


def select_lab_flags(
    change: Change, supported: Mapping[str, SupportedFlags], etcd_minor: str
) -> tuple[dict[str, dict[str, str]], list[str]]:
    """Select the user's etcd and kube-apiserver flags that the lab can use.

    Returns the flags for kubeadm by component, and notes on the flags that were left out. kubeadm has one list of flags
    for all hosts. If the hosts differ, the first host's flags are used.
    """
    arguments: dict[str, dict[str, str]] = {}
    notes: list[str] = []
    for component, generated in KUBEADM_FLAGS.items():
        flags_by_host = {host: flags(text) for host, text in manifests_of(change, component).items()}
        first_host = next(iter(flags_by_host), "")
        for name, value in flags_by_host.get(first_host, {}).items():
            if name in generated:
                continue
            setting = f"{component} --{name}={value}"
            differing_hosts = [host for host, host_flags in flags_by_host.items() if host_flags.get(name) != value]
            if differing_hosts:
                notes.append(
                    f"{setting} is set on {first_host}, but is different or missing on {', '.join(differing_hosts)}"
                )
            if reason := _reason_to_omit(change, component, name, value, supported, etcd_minor):
                notes.append(f"{setting} was left out: {reason}")
                continue
            blocking = blocking_plugins(name, value)
            notes += [f"{component} --{name}: {plugin} was left out: {BLOCKS_PODS}" for plugin in blocking]
            usable = ",".join(item for item in value.split(",") if item not in blocking)
            lab_value, unsupported = _filter_list_items(name, usable, supported.get(component))
            notes += [
                f"{component} --{name}: {item} was left out: this version does not support it" for item in unsupported
            ]
            if lab_value:
                arguments.setdefault(component, {})[name] = lab_value
    return arguments, notes


def blocking_plugins(flag: str, value: str) -> list[str]:
    """Return the admission plugins in this flag that would keep flannel, kube-proxy or the probes from starting."""
    return [item for item in value.split(",") if item in BLOCKING_PLUGINS and flag == "enable-admission-plugins"]


def _reason_to_omit(
    change: Change, component: str, name: str, value: str, supported: Mapping[str, SupportedFlags], etcd_minor: str
) -> str:
    """Return the reason why the lab cannot use this flag, or "" if it can."""
    if files_in(value):
        return "it refers to files that are not in the facts"
    mapping = change.cluster.mapping
    addresses = [*(m.old for m in mapping.members), *(a.address for a in mapping.apiservers or ())]
    if any(re.search(rf"(?<![\w.]){re.escape(str(a))}(?![\w.])", value) for a in addresses):
        return "it contains the address of a host, but kubeadm uses one value for all hosts"
    if component == "etcd":
        return explain_missing_flag(name, etcd_minor)
    return "" if name in supported[component].flags else "this version does not support it"


def _filter_list_items(name: str, value: str, supported: SupportedFlags | None) -> tuple[str, list[str]]:
    """Return a list flag's value without the items that this version does not support, and those items.

    The value of any other flag is returned unchanged.
    """
    if name not in LIST_FLAGS or supported is None:
        return value, []
    items = [item for item in value.split(",") if item]
    accepted = [
        entry for entry in items if re.search(rf"(?<![\w]){re.escape(entry.partition('=')[0])}(?![\w])", supported.text)
    ]
    return ",".join(accepted), [entry for entry in items if entry not in accepted]


def differences(user_manifest: str, lab_manifest: str, ignored: Iterable[str] = ()) -> list[str]:
    """Return the flags that differ between two manifests, sorted and written as "--name". Skip those in `ignored`."""
    user_flags = flags(user_manifest)
    lab_flags = flags(lab_manifest)
    return [
        f"--{name}"
        for name in sorted({*user_flags, *lab_flags} - {*ignored})
        if user_flags.get(name) != lab_flags.get(name)
    ]
