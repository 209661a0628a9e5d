"""The Debian root directory that lab nodes boot from. It is built once and kept in the cache."""

from __future__ import annotations

import hashlib
import os
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.kubeadm import cache
from etcd_renumber.rehearsal.lab.namespaces import PATH

SCRIPT = Path(__file__).with_name("node_image.sh")
PACKAGES = (
    "ca-certificates",
    "conntrack",
    "containerd",
    "containernetworking-plugins",
    "dbus",
    "ethtool",
    "haproxy",
    "iproute2",
    "iptables",
    "iputils-ping",
    "keepalived",
    "libpam-systemd",
    "netbase",
    "netplan.io",
    "nftables",
    "openssh-server",
    "openssl",
    "procps",
    "socat",
    "sudo",
    "systemd",
    "systemd-sysv",
)


@dataclass(frozen=True)
class NodeImage:
    """A finished image in the cache."""

    directory: Path

    @property
    def root(self) -> Path:
        """The lower layer of every node's root file system."""
        return self.directory / "root"

    def userland(self) -> dict[str, Path]:
        """Return iptables, nft and the C library for container images, by their path in the image."""
        root = self.directory / "userland"
        return {str(path.relative_to(root)): path for path in sorted(root.rglob("*")) if path.is_file()}


def node_image(docker: bool, report: Callable[[str], None], more_packages: tuple[str, ...] = ()) -> NodeImage:
    """Return the image, and build it first if it is not in the cache. Raises Refused."""
    packages = (*PACKAGES, *(("docker.io",) if docker else ()), *more_packages)
    key = hashlib.sha256(SCRIPT.read_bytes() + " ".join(packages).encode()).hexdigest()[:12]

    def build(directory: Path) -> None:
        report("building the node image with debootstrap (once)")
        _debootstrap(directory, packages)

    return NodeImage(cache.entry(f"node-{key}", build))


def _debootstrap(directory: Path, packages: tuple[str, ...]) -> None:
    isolated = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    result = subprocess.run(
        [*isolated, "bash", SCRIPT, directory, *packages],
        env=os.environ | {"PATH": PATH, "LC_ALL": "C"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        check=False,
    )
    if result.returncode:
        last_lines = " / ".join(result.stdout.splitlines()[-5:])
        hint = "check that this machine can reach a Debian mirror; ETCD_RENUMBER_DEBIAN_MIRROR selects another one"
        raise Refused(
            Problem(f"the node image could not be built: {last_lines}", hint=hint, code="node-image-build-failed")
        )
