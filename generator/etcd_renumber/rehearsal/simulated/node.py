"""The Node of the fake kubelet: its flags, its name, its address and its API servers."""

from __future__ import annotations

import errno
import os
import re
import select
import shlex
import socket
import subprocess
from collections.abc import Mapping, Sequence
from ipaddress import ip_address
from pathlib import Path

from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.rehearsal.lab.host_spec import Flags

VARIABLES = ("KUBELET_KUBECONFIG_ARGS", "KUBELET_CONFIG_ARGS", "KUBELET_KUBEADM_ARGS", "KUBELET_EXTRA_ARGS")
# The flags that kubeadm and operators commonly give kubelet. The fake rejects all others.
KNOWN_FLAGS = re.compile(
    "("
    "address|anonymous-auth|authentication-token-webhook|bootstrap-kubeconfig|cert-dir|cgroup-driver|cloud-config|"
    "cloud-provider|cluster-dns|cluster-domain|cni-bin-dir|cni-conf-dir|config|container-runtime|"
    "container-runtime-endpoint|eviction-hard|fail-swap-on|feature-gates|hostname-override|"
    "image-credential-provider-bin-dir|image-credential-provider-config|kube-reserved|kubeconfig|log-dir|logtostderr|"
    "max-pods|network-plugin|node-ip|node-labels|pod-infra-container-image|pod-manifest-path|port|provider-id|"
    "read-only-port|register-node|register-with-taints|resolv-conf|root-dir|runtime-cgroups|seccomp-default|"
    "system-reserved|tls-cert-file|tls-private-key-file|v|volume-plugin-dir"
    ")"
)
KUBELET_CONF = Path("/etc/kubernetes/kubelet.conf")
ETCD_MANIFEST = Path("/etc/kubernetes/manifests/etcd.yaml")


def command_line(variables: Mapping[str, str]) -> tuple[str, ...]:
    """Return kubelet's arguments, in the order of its unit file."""
    return tuple(argument for name in VARIABLES for argument in shlex.split(variables.get(name, "")))


def find_unknown_flag(argv: Sequence[str]) -> str:
    """Return the first flag that kubelet does not have, as it was written, or ""."""
    flags = (argument.split("=")[0] for argument in argv if argument.startswith("-"))
    return next((flag for flag in flags if not KNOWN_FLAGS.fullmatch(flag.lstrip("-"))), "")


def name_of(flags: Flags) -> str:
    """Return the Node's name."""
    return flags.get("hostname-override", os.uname().nodename).lower()


def is_local_address(address: str) -> bool:
    """Return whether the host has this address."""
    try:
        family = socket.AF_INET6 if ip_address(address).version == 6 else socket.AF_INET
        with socket.socket(family, socket.SOCK_DGRAM) as connection:
            connection.bind((address, 0))
    except (OSError, ValueError):
        return False
    return True


def address_of(flags: Flags, previous: str) -> str:
    """Return the Node's InternalIP.

    With --node-ip, it is that address, or "" if the host does not have it. Otherwise it is the first of these that the
    host has: the address of the host name, the `previous` InternalIP, any global address. kubelet 1.37.2 was observed
    to keep the previous address even across a restart.
    """
    node_ip = flags.get("node-ip").split(",")[0]
    if node_ip and not ip_address(node_ip).is_unspecified:
        return node_ip if is_local_address(node_ip) else ""
    try:
        lines = [line.split() for line in Path("/etc/hosts").read_text().splitlines()]
    except OSError:
        lines = []
    entries = [fields[0] for fields in lines if os.uname().nodename in fields[1:]]
    named = [address for address in entries if not address.startswith(("127.", "::1", "#"))]
    output = subprocess.run(["ip", "-o", "address", "show", "scope", "global"], capture_output=True, text=True).stdout
    return next(filter(is_local_address, [*named, previous, *re.findall(r" inet6? ([^/ ]+)/", output)]), "")


def api_of_kubelet() -> tuple[str, int] | None:
    """Return the host and the port of the server in kubelet.conf."""
    text = KUBELET_CONF.read_text() if KUBELET_CONF.exists() else ""
    match = re.search(r"server: https://(\S+):(\d+)", text)
    return (match[1].strip("[]"), int(match[2])) if match else None


def api_servers() -> list[tuple[str, int]]:
    """Return the server in kubelet.conf, and the presumed API servers on the etcd members."""
    own = api_of_kubelet()
    servers = [own] if own else []
    try:
        flags = Flags(process_of_pod(ETCD_MANIFEST.read_text()).argv)
    except (OSError, ValueError):
        return servers
    peers = (
        peer.partition("://")[2].rpartition(":")[0].strip("[]") for peer in flags.get("initial-cluster").split(",")
    )
    return [*servers, *((peer, 6443) for peer in peers if peer)]


def any_accepts_connection(servers: Sequence[tuple[str, int]], seconds: float = 0.3) -> bool:
    """Return whether any of the servers accepts a connection within this time."""
    waiting: list[socket.socket] = []
    try:
        for host, port in servers:
            try:
                family, _, _, _, address = socket.getaddrinfo(host.encode(), port, type=socket.SOCK_STREAM)[0]
                connection = socket.socket(family, socket.SOCK_STREAM)
                waiting.append(connection)
                connection.setblocking(False)
                if connection.connect_ex(address) not in (0, errno.EINPROGRESS):
                    waiting.remove(connection)
            except OSError:
                continue
        pending = list(waiting)
        while pending:
            done = select.select([], pending, [], seconds)[1]
            if any(connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0 for connection in done):
                return True
            pending = [connection for connection in pending if connection not in done] if done else []
    finally:
        for connection in waiting:
            connection.close()
    return False
