"""The namespaces, memory-backed storage and cgroups that contain one lab cluster."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import cache
from etcd_renumber.rehearsal.lab.namespaces import Place

HERE = Path(__file__).parent
CGROUP_ROOT = Path("/sys/fs/cgroup")
CGROUP_PREFIX = "etcd-renumber-"


class Namespaces(Place):
    """The namespaces of a process that was started elsewhere."""

    def __init__(self, pid: int) -> None:
        self.pid = pid

    def close(self, patience: float = 0) -> None:
        """Do nothing: the process belongs to its owner."""


class Lab:
    """A running lab. `mount_point` is its storage as seen from inside, `directory` as seen from this process."""

    def __init__(self, place: Place) -> None:
        self.place = place
        self.mount_point = _mount_point()
        self.directory = Path(f"/proc/{place.pid}/root{self.mount_point}")

    def close(self) -> None:
        """End every process in the lab and remove all that it has created."""
        self.place.close(patience=60)

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Suspend every node, so that all disks can be copied as they were at one instant."""
        cgroups = [Path(line) for line in (self.directory / "cgroups").read_text().splitlines()]
        version_1 = next((c / "freezer.state" for c in cgroups if (c / "freezer.state").exists()), None)
        if version_1:
            control, status, freeze, done, thaw = version_1, version_1, "FROZEN", "FROZEN", "THAWED"
        else:
            cgroup = next(c for c in cgroups if (c / "cgroup.freeze").exists())
            control, status, freeze, done, thaw = (
                cgroup / "cgroup.freeze",
                cgroup / "cgroup.events",
                "1",
                "frozen 1",
                "0",
            )
        try:
            control.write_text(freeze)
            deadline = time.monotonic() + 30
            while done not in status.read_text():
                if time.monotonic() > deadline:
                    raise TimeoutError("Timed out after 30 s waiting for the nodes to freeze")
                time.sleep(0.05)
            yield
        finally:
            control.write_text(thaw)


def create() -> Lab:
    """Create an empty lab. It ends with this process, however this process ends."""
    remove_abandoned_cgroups()
    cgroups = [str(parent / f"{CGROUP_PREFIX}{os.getpid()}") for parent in cgroup_parents()]
    argv = ["bash", str(HERE / "lab.sh"), str(_mount_point()), *cgroups]
    return Lab(Place(argv, depth=2, what="namespaces on this machine"))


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
    found = []
    for parent, names, _ in os.walk(CGROUP_ROOT):
        found += [Path(parent, name) for name in names if name.startswith(CGROUP_PREFIX)]
        names[:] = [name for name in names if not name.startswith(CGROUP_PREFIX)]
    return found


def remove_abandoned_cgroups() -> None:
    """Remove the cgroups of labs whose owner is gone. They remain if lab.sh itself was killed."""
    for cgroup in existing_cgroups():
        owner = cgroup.name.removeprefix(CGROUP_PREFIX)
        if owner.isdecimal() and not Path("/proc", owner).exists():
            for directory, _, _ in os.walk(cgroup, topdown=False):
                # The lab may still be shutting down. It then removes the rest itself.
                with suppress(OSError):
                    os.rmdir(directory)
