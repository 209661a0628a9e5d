"""Boots one lab node without Kubernetes."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import lab
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.node_image import node_image
from etcd_renumber.rehearsal.lab.host_spec import HostSpec


@contextmanager
def booted_node() -> Iterator[Machine]:
    image = node_image(docker=False, report=lambda line: None)
    with closing(lab.create()) as namespaces:
        (namespaces.directory / "programs").mkdir()
        node = Machine(HostSpec("node"), namespaces, 1, image.root, Path(), ["192.0.2.1/24", "198.51.100.1/24"])
        node.add_address("192.0.2.10/24")
        generate_host_key(node)
        node.up()
        yield node


def generate_host_key(node: Machine) -> None:
    """Create the host key that the node's sshd needs."""
    key = node.path("/etc/ssh/ssh_host_ed25519_key")
    key.parent.mkdir(exist_ok=True)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
