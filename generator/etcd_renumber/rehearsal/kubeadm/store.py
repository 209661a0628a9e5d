"""The container runtime's directory with all images. A node's own runtime fills it once; every node gets a copy."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path

from etcd_renumber.rehearsal.binaries.container_images import image
from etcd_renumber.rehearsal.kubeadm import cache, files
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.programs import Programs, component
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec

# These programs are statically linked and run no other program.
SELF_CONTAINED = ("pause", "probe", "controller", "speaker")


def directory_on_node(docker: bool) -> str:
    """Return where the runtime keeps images and containers."""
    return "/var/lib/docker" if docker else "/var/lib/containerd"


def cached_store(builder: Machine, programs: Programs, spec: ClusterSpec, report: Callable[[str], None]) -> Path:
    """Return the directory in the cache. If it is missing, boot the spare node `builder` to create it."""

    def fill(directory: Path) -> None:
        report("importing container images (once)")
        for path, text in files.runtime(programs.pause, spec).items():
            builder.write_text(path, text)
        # Docker waits for a configured network.
        builder.add_address("192.0.2.1/32")
        builder.up()
        _import_images(builder, programs, spec.docker)
        builder.down()
        _copy(builder.path(directory_on_node(spec.docker)), directory)
        shutil.rmtree(builder.directory)

    return cache.entry(f"images-{programs.key}", fill)


def distribute(store: Path, machines: Iterable[Machine], docker: bool) -> None:
    """Give the store to nodes that are off. They share the image files, which never change, through hard links."""
    first, *others = (machine.path(directory_on_node(docker)) for machine in machines)
    _copy(store, first)
    for target in others:
        _copy(first, target, "--link")
        for database in list(target.rglob("*.db")):
            database.unlink()
            shutil.copy2(first / database.relative_to(target), database)


def _import_images(builder: Machine, programs: Programs, docker: bool) -> None:
    service = "docker" if docker else "containerd"
    load = ["docker", "load"] if docker else ["ctr", "--namespace", "k8s.io", "images", "import", "-"]
    userland = programs.node_image.userland()
    builder.run_or_fail(["systemctl", "start", service])
    with tempfile.TemporaryDirectory(dir=builder.directory) as scratch:
        for ref, contents in programs.images.items():
            extra_files = {} if component(ref) in SELF_CONTAINED else userland
            builder.pipe(image(contents, ref, Path(scratch) / "image.tar", files=extra_files), load)
    for archive in programs.addons.archives:
        builder.pipe(archive, load)
    builder.run_or_fail(["systemctl", "stop", service])


def _copy(source: Path, target: Path, *options: str) -> None:
    target.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cp", "--archive", *options, f"{source}/.", target], check=True, capture_output=True)
