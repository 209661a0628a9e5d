"""A cluster that outlives the command that created it. A file names the background process that owns it."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.binaries import go_build
from etcd_renumber.rehearsal.kubeadm import bring_up
from etcd_renumber.rehearsal.kubeadm import spec as specs
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from etcd_renumber.rehearsal.lab.process import wait_for_exit


@dataclass(frozen=True)
class Owner:
    """The process that owns a cluster, its start time, and the first process of its lab."""

    pid: int
    started: str
    lab: int


def state_file(name: str) -> Path:
    """Return the file that names the owner of the cluster called `name`."""
    folder = Path(os.environ.get("XDG_RUNTIME_DIR") or go_build.cache().parent)
    return folder / f"etcd-renumber-{name}.json"


def hold(spec: ClusterSpec, name: str, report: Callable[[str], None]) -> None:
    """Bring a cluster up and keep it until SIGTERM or SIGINT."""
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, _exit)
    path = state_file(name)
    try:
        with bring_up.running_cluster(spec, report) as cluster:
            path.write_text(
                json.dumps(asdict(Owner(os.getpid(), _start_time(os.getpid()), cluster.lab.namespaces.pid)))
            )
            while True:
                signal.pause()
    finally:
        path.unlink(missing_ok=True)


def _exit(number: int, frame: object) -> None:
    raise SystemExit(0)


def owner(name: str) -> Owner | None:
    """Return the owner of the cluster, or None if no such cluster is running."""
    try:
        recorded = Owner(**json.loads(state_file(name).read_text()))
    except (OSError, ValueError, TypeError):
        return None
    return recorded if _start_time(recorded.pid) == recorded.started else None


def up(spec: ClusterSpec, name: str, report: Callable[[str], None]) -> None:
    """Start the owner and relay its output until the cluster is ready. Raises Refused."""
    if owner(name):
        raise Refused(
            Problem(
                f"the cluster '{name}' is already running",
                hint="remove it first: make cluster-down",
                code="lab-already-running",
            )
        )
    log = state_file(name).with_suffix(".log")
    log.parent.mkdir(parents=True, exist_ok=True)
    with open(log, "wb") as output:
        process = subprocess.Popen(
            [sys.executable, "-m", __package__ or "", "hold", f"--name={name}", specs.to_json(spec)],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
            cwd=Path(__file__).parents[3],
        )
    offset = 0
    try:
        while process.poll() is None and not owner(name):
            offset = _relay(log, offset, report)
            time.sleep(0.2)
    except BaseException:
        # The whole group, so that a compiler or debootstrap ends too.
        os.killpg(process.pid, signal.SIGINT)
        process.wait()
        raise
    _relay(log, offset, report)
    if not owner(name):
        raise Refused(
            Problem(
                "the cluster did not start",
                str(log),
                hint="the last lines above give the reason",
                code="test-cluster-start-failed",
            )
        )


def _relay(log: Path, offset: int, report: Callable[[str], None]) -> int:
    text = log.read_text(errors="replace")
    complete = text[offset : text.rfind("\n") + 1]
    for line in complete.splitlines():
        report(line)
    return offset + len(complete)


def down(name: str) -> bool:
    """Remove the cluster and wait until it is gone. Return False if none was running."""
    current_owner = owner(name)
    if not current_owner:
        state_file(name).unlink(missing_ok=True)
        return False
    os.kill(current_owner.pid, signal.SIGTERM)
    if not wait_for_exit(current_owner.pid, 90):
        raise Refused(
            Problem(f"timed out after 90 s waiting for process {current_owner.pid} to exit", code="lab-stop-timeout")
        )
    return True


def attach(name: str = "cluster") -> LabCluster:
    """Return the running cluster called `name`. Raises Refused."""
    current_owner = owner(name)
    if not current_owner:
        raise Refused(
            Problem(f"the cluster '{name}' is not running", hint="start it: make cluster", code="lab-not-running")
        )
    return bring_up.attach_cluster(current_owner.lab)


def _start_time(pid: int) -> str:
    """Return when the process started, or "" if it does not exist. Process IDs are reused."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[19]
    except OSError:
        return ""
