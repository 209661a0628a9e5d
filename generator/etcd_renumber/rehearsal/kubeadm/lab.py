"""The namespaces, memory-backed storage and cgroups that contain one lab cluster."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import cache
from etcd_renumber.rehearsal.lab.namespaces import Namespaces, OwnedNamespaces
from etcd_renumber.rehearsal.lab.network import create_bridge

HERE = Path(__file__).parent
CGROUP_ROOT = Path("/sys/fs/cgroup")
CGROUP_PREFIX = "etcd-renumber-"
FREEZE_ATTEMPTS = 20
# node.sh connects a node to this bridge, unless `Machine.plug_into` has chosen another.
BRIDGE = "wire"


class Lab:
    """A running lab. `mount_point` is its storage as seen from inside, `directory` as seen from this process."""

    def __init__(self, namespaces: Namespaces) -> None:
        self.namespaces = namespaces
        self.mount_point = _mount_point()
        self.directory = Path(f"/proc/{namespaces.pid}/root{self.mount_point}")

    def close(self) -> None:
        """End every process in the lab and remove all that it has created."""
        self.namespaces.close(timeout=60)

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Suspend every node, so that all disks can be copied as they were at one instant."""
        cgroups = [Path(line) for line in (self.directory / "cgroups").read_text().splitlines()]
        version_1 = next((c / "freezer.state" for c in cgroups if (c / "freezer.state").exists()), None)
        if version_1:
            control = status = version_1
            freeze = done = "FROZEN"
            thaw = "THAWED"
        else:
            cgroup = next(c for c in cgroups if (c / "cgroup.freeze").exists())
            control = cgroup / "cgroup.freeze"
            status = cgroup / "cgroup.events"
            freeze = "1"
            done = "frozen 1"
            thaw = "0"
        try:
            # A process that waits for an already frozen one never freezes. Only a new attempt gets past that.
            for _ in range(FREEZE_ATTEMPTS):
                control.write_text(freeze)
                if _wait_for_text(status, done):
                    break
                control.write_text(thaw)
                time.sleep(0.5)
            else:
                raise TimeoutError(f"The nodes did not freeze in {FREEZE_ATTEMPTS} attempts")
            yield
        finally:
            control.write_text(thaw)


def _wait_for_text(file: Path, text: str) -> bool:
    """Return whether the file contains the text within two seconds."""
    for _ in range(40):
        if text in file.read_text():
            return True
        time.sleep(0.05)
    return False


def create() -> Lab:
    """Create an empty lab. It ends with this process, however this process ends."""
    remove_abandoned_cgroups()
    cgroups = [str(parent / f"{CGROUP_PREFIX}{os.getpid()}") for parent in cgroup_parents()]
    argv = ["bash", str(HERE / "lab.sh"), str(_mount_point()), *cgroups]
    lab = Lab(OwnedNamespaces(argv, depth=2, description="namespaces on this machine"))
    try:
        create_bridge(lab.namespaces, BRIDGE)
    except BaseException:
        lab.close()
        raise
    return lab


def attach(pid: int) -> Lab:
    """Return the lab whose first process is `pid`."""
    return Lab(Namespaces(pid))


def _mount_point() -> Path:
    path = cache.directory().resolve() / "mount"
    path.mkdir(exist_ok=True)
    return path


def cgroup_parents(root: Path = CGROUP_ROOT, membership: Path = Path("/proc/self/cgroup")) -> list[Path]:
    """Return the cgroups below which a lab creates its own, one for each hierarchy.

    With cgroup v1 these are this process's cgroups, so that their limits apply to the lab. With cgroup v2 it is the
    root, because no other cgroup may both contain processes and hand controllers down.
    """
    if (root / "cgroup.controllers").exists():
        return [root]
    parents = []
    for line in membership.read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        hierarchy = root / (controllers.removeprefix("name=") or "unified")
        own = hierarchy / path.lstrip("/")
        if hierarchy.is_dir():
            parents.append(own if own.is_dir() else hierarchy)
    return parents


def existing_cgroups() -> list[Path]:
    """Return the cgroups of all labs on this machine."""
    cgroups = []
    for parent, names, _ in os.walk(CGROUP_ROOT):
        cgroups += [Path(parent, name) for name in names if name.startswith(CGROUP_PREFIX)]
        names[:] = [name for name in names if not name.startswith(CGROUP_PREFIX)]
    return cgroups


def remove_abandoned_cgroups() -> None:
    """Remove the cgroups of labs whose owner is gone. They remain if lab.sh itself was killed."""
    for cgroup in existing_cgroups():
        owner = cgroup.name.removeprefix(CGROUP_PREFIX)
        if owner.isdecimal() and not Path("/proc", owner).exists():
            for directory, _, _ in os.walk(cgroup, topdown=False):
                # The lab may still be shutting down. It then removes the rest itself.
                with suppress(OSError):
                    os.rmdir(directory)
