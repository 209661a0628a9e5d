"""Saved clusters: the disks of a new cluster, kept in the cache so that the next one only has to boot."""

from __future__ import annotations

import hashlib
import subprocess
import time
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import cache, spec
from etcd_renumber.rehearsal.kubeadm.external_addons import ENDPOINT_POD, addon_text
from etcd_renumber.rehearsal.kubeadm.lab import HERE, Lab
from etcd_renumber.rehearsal.kubeadm.programs import Programs

ARCHIVE = "disks.tar"
# Long before this age, no certificate of the cluster is close to its expiry date.
MAXIMUM_AGE = 7 * 24 * 3600
# Containers are not saved. kubelet creates them again from the shared image store.
NOT_SAVED = (
    "var/lib/cni",
    "var/lib/containerd",
    "var/lib/docker",
    "var/lib/kubelet/pods",
    "var/lib/lab-probe",
    "var/log",
)
# An overlay's upper directory marks replaced directories with extended attributes.
TAR = ("tar", "--numeric-owner", "--xattrs", "--xattrs-include=trusted.overlay.opaque")


def name_of(cluster: spec.ClusterSpec, programs: Programs) -> str:
    """Return the cache entry's name. It changes with the topology, the programs and the lab's own source."""
    topology = f"{spec.to_json(cluster.as_installed())} {cluster.gateways} {cluster.balancer} {cluster.vip}"
    checksum = hashlib.sha256(f"{topology} {programs.key}".encode())
    for path in sorted(HERE.rglob("*")):
        if path.suffix in (".py", ".sh", ".yaml"):
            checksum.update(path.read_bytes())
    for manifest in programs.addons.manifests:
        checksum.update(manifest.read_bytes())
    checksum.update(addon_text(cluster, ENDPOINT_POD).encode())
    return f"cluster-{checksum.hexdigest()[:12]}"


def exists(name: str) -> bool:
    """Remove saved clusters that are too old, then return whether this one is in the cache."""
    for archive in cache.directory().glob(f"cluster-*/{ARCHIVE}"):
        if time.time() - archive.stat().st_mtime > MAXIMUM_AGE:
            cache.remove(archive.parent.name)
    return (cache.directory() / name).exists()


def save(lab: Lab, name: str) -> None:
    """Copy the disks of a running cluster. The copy is what a power cut on all nodes would leave."""

    def fill(directory: Path) -> None:
        disks = [str(disk.relative_to(lab.directory)) for disk in lab.directory.glob("nodes/*/disk")]
        excluded = [f"--exclude=nodes/*/disk/{path}" for path in NOT_SAVED]
        with lab.frozen():
            _tar(
                lab,
                directory / ARCHIVE,
                "--create",
                "--sparse",
                "--no-wildcards-match-slash",
                *excluded,
                *disks,
                "workstation",
            )

    cache.entry(name, fill)


def restore(lab: Lab, name: str) -> None:
    """Put the saved disks into an empty lab."""
    _tar(lab, cache.directory() / name / ARCHIVE, "--extract")


def _tar(lab: Lab, archive: Path, *arguments: str) -> None:
    argv = [*TAR, f"--file={archive}", f"--directory={lab.directory}", *arguments]
    result = subprocess.run(argv, capture_output=True, text=True, check=False)
    if result.returncode:
        raise RuntimeError(f"tar exited with status {result.returncode} for {archive}: {result.stderr[-500:]}")
