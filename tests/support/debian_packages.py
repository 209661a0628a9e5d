"""Programs for a booted node that its image cannot have. They come from a Debian mirror, and are kept in the cache."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory

from etcd_renumber.rehearsal.kubeadm import cache
from etcd_renumber.rehearsal.kubeadm.machine import Machine


def unpack_package(node: Machine, suite: str, package: str, directory: str) -> None:
    """Copy the files of a package, and of the dependencies that the image lacks, to a running node."""
    name = f"{package}-{suite}-{node.image.parent.name}"
    entry = cache.entry(name, lambda target: _download(suite, package, node.image, target))
    node.run_or_fail(["mkdir", "-p", directory])
    for archive in entry.iterdir():
        node.pipe(archive, ["tar", "--extract", "--keep-directory-symlink", "--directory", directory])


def use_network_manager_of_debian_13(node: Machine) -> None:
    """Replace NetworkManager and nmcli from the next boot on. They run with their own C library."""
    root = "/opt/debian-13"
    unpack_package(node, "trixie", "network-manager", root)
    libraries = f"{root}/usr/lib/{os.uname().machine}-linux-gnu"
    for program in ("/usr/sbin/NetworkManager", "/usr/bin/nmcli"):
        # The process gets the name of this link, by which collect.sh finds it.
        loader = f"{root}/{Path(program).name}"
        node.run_or_fail(["sh", "-c", f"ln -s {libraries}/ld-linux*.so.? {loader}"])
        command = f'exec {loader} --library-path {libraries} {root}{program} "$@"'
        node.path(program).unlink()
        node.write_text(program, f"#!/bin/sh\n{command}\n", 0o755)


def _mirror_of(image: Path) -> str:
    """Return the configured mirror, or else the one in the image's line "deb URL SUITE main"."""
    return os.environ.get("ETCD_RENUMBER_DEBIAN_MIRROR") or (image / "etc/apt/sources.list").read_text().split()[1]


def _download(suite: str, package: str, image: Path, target: Path) -> None:
    """Write one tar archive for each package. This machine's own package lists are not touched."""
    with TemporaryDirectory() as name:
        work = Path(name)
        for directory in ("lists", "archives"):
            (work / directory / "partial").mkdir(parents=True)
        (work / "sources.list").write_text(f"deb {_mirror_of(image)} {suite} main\n")
        (work / "status").write_bytes((image / "var/lib/dpkg/status").read_bytes())
        settings = {
            "Etc::SourceList": work / "sources.list",
            "Etc::SourceParts": "-",
            "State": work,
            "State::status": work / "status",
            "Cache": work,
        }
        apt = ["apt-get", "-qq", *(f"-oDir::{key}={value}" for key, value in settings.items())]
        subprocess.run([*apt, "update"], check=True)
        subprocess.run([*apt, "install", "--download-only", "--no-install-recommends", package], check=True)
        for file in work.glob("archives/*.deb"):
            with (target / f"{file.stem}.tar").open("wb") as archive:
                subprocess.run(["dpkg-deb", "--fsys-tarfile", file], stdout=archive, check=True)
