"""A fake kubelet. It starts static pods with the delays of a real one.

The process that scripts see, signal and stop is a placeholder with kubelet's name and arguments. A fork of systemd.py
does the work. The fork ends with the placeholder, and pauses while the placeholder is stopped.

The delays of a start were measured on 1.37.2 with containerd, and those of an edit on 1.36.2. If the real timing
varies, the worst case is used.
"""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from signal import SIGKILL, SIGTERM
from typing import Any

from etcd_renumber.rehearsal.lab.host_spec import Flags
from etcd_renumber.rehearsal.simulated.node import (
    address_of,
    any_accepts_connection,
    api_of_kubelet,
    api_servers,
    find_unknown_flag,
    name_of,
)
from etcd_renumber.rehearsal.simulated.pods import ManifestFolder, PodManifest, PodProcess, start_pod, stat_of, ticks_of
from etcd_renumber.rehearsal.simulated.worker import LeaseRenewer, is_worker

STATE = Path("/run/kubelet/state.json")
# A test creates this file to make new pods get the address that the API had before kubelet started.
STATUS_FAILS = Path("/run/kubelet/first-status-fails")
POLL = 0.1

# All of the following times are in seconds.
# From kubelet's start to its first static pod, if no API server is running and if one is.
FIRST_POD = 1.1
FIRST_POD_API = 2.2
# How often the Node's address is checked.
STATUS = 10.0
# From a new manifest to its process, if the pod is not running. Measured: 0.45 to 0.7.
NEW_FILE = 0.5
# From an edit in place to the new process. The old one is stopped at once. Measured: 11.7 to 12.2.
EDITED = 12.0
# A new manifest is delayed like an edit if it appears this soon after the old process exited. Measured: 0.1 to 1.1.
TOO_EARLY = 1.2
# From the removal of a pod's second manifest until its first one runs again.
DUPLICATE_GONE = 19.5
# The backoff after each crash. Starts were measured at about 0.5, 1, 12, 34, 80 and 170. A new manifest resets it.
CRASHED = (0.5, 11.0, 22.0, 46.0, 90.0)
# From SIGTERM to SIGKILL.
GRACE = 30.0
# The same, for a pod whose manifest changed while kubelet was stopped.
GRACE_RESTARTED = 1.0


@dataclass
class PodState:
    """A pod's manifest, its processes, and the time of its next start, which is 0 if none is planned.

    A `stale` process belongs to a manifest from before kubelet's start. It runs next to the new process until the API
    has responded.
    """

    manifest: PodManifest | None = None
    process: PodProcess | None = None
    terminating: tuple[PodProcess, ...] = ()
    stale: tuple[PodProcess, ...] = ()
    exited_at: float = -1000.0
    start_at: float = 0.0
    crashes: int = 0
    address: str = ""


@dataclass
class KubeletState:
    """The pods by name and the Node's address. `registered_address` is the one that the API had at the start."""

    pid: int
    flags: Flags
    pods: dict[str, PodState]
    address: str
    registered_address: str
    api_reached: bool = False
    api_checked_at: float = 0.0
    address_checked_at: float = 0.0
    saved_state: object = None


def format_log_line(source: str, text: str) -> str:
    """Return a log line in journalctl's format."""
    return f"{time.strftime('%b %d %H:%M:%S')} {os.uname().nodename} {source}: {text}\n"


def apply_manifest(pod: PodState, manifest: PodManifest | None, now: float) -> None:
    """Handle a new, changed or removed manifest: terminate the old process and schedule the new one."""
    before = pod.manifest
    is_too_early = bool(pod.process or pod.terminating) or now - pod.exited_at < TOO_EARLY
    pod.manifest = manifest
    pod.crashes = 0
    pod.start_at = 0.0
    if pod.process:
        terminate(pod, pod.process, now + GRACE)
        pod.process = None
    if manifest is None:
        return
    if before is None:
        pod.start_at = now + (EDITED if is_too_early else NEW_FILE)
    elif before.file == manifest.file:
        pod.start_at = now + EDITED
    else:
        pod.start_at = now + (NEW_FILE if manifest.arrival > before.arrival else DUPLICATE_GONE)


def terminate(pod: PodState, process: PodProcess, kill_at: float) -> None:
    """Send SIGTERM now, and schedule SIGKILL for `kill_at`."""
    if process.is_running():
        os.kill(process.pid, SIGTERM)
    process.kill_at = kill_at
    pod.terminating = (*pod.terminating, process)


def sync_pod(pod: PodState, now: float, address: str) -> None:
    """Record the processes that have exited, kill those past their grace period, and start the pod if it is due."""
    for process in pod.terminating:
        if not process.is_running():
            pod.exited_at = now
        elif now >= process.kill_at:
            os.kill(process.pid, SIGKILL)
    pod.terminating = tuple(p for p in pod.terminating if p.is_running())
    if pod.process and not pod.process.is_running():
        pod.process = None
        pod.exited_at = now
        pod.start_at = now + CRASHED[min(pod.crashes, len(CRASHED) - 1)]
        pod.crashes += 1
    if pod.manifest and pod.start_at and now >= pod.start_at:
        pod.start_at = 0.0
        pod.process = start_pod(pod.manifest)
        pod.address = address


def adopt_pods(
    kubelet: KubeletState, saved_state: Mapping[str, Any], wanted: dict[str, PodManifest], first_start: float
) -> None:
    """Adopt the processes of an earlier kubelet, and schedule all other pods for `first_start`.

    A pod with an unchanged manifest keeps running. As observed on 1.37.2, it gets the Node's address from the API.
    """
    kubelet.pods = {name: PodState(manifest, start_at=first_start) for name, manifest in wanted.items()}
    for name, saved_pod in saved_state["pods"].items():
        process = PodProcess(saved_pod["pid"], saved_pod["ticks"])
        pod = kubelet.pods.setdefault(name, PodState())
        if process.is_running() and pod.manifest and pod.manifest.uid == saved_pod["uid"]:
            pod.process = process
            pod.start_at = 0.0
            pod.address = kubelet.registered_address
        elif process.is_running():
            pod.stale = (process,)
    for name, pid, ticks in saved_state.get("stale", ()):
        pod = kubelet.pods.setdefault(name, PodState())
        process = PodProcess(pid, ticks)
        if process.is_running():
            pod.stale = (*pod.stale, process)


def stop_stale_pods(kubelet: KubeletState, now: float) -> None:
    """Terminate the processes of older manifests, but only after the API has responded."""
    if now >= kubelet.api_checked_at + 1 and any(pod.stale for pod in kubelet.pods.values()):
        server = api_of_kubelet()
        kubelet.api_checked_at = now
        kubelet.api_reached = kubelet.api_reached or bool(server and any_accepts_connection([server]))
    if not kubelet.api_reached:
        return
    for pod in kubelet.pods.values():
        for process in pod.stale:
            terminate(pod, process, now + (GRACE_RESTARTED if pod.manifest else GRACE))
        pod.stale = ()


def save_state(kubelet: KubeletState) -> None:
    """Write the state file if the state has changed. The next kubelet and the fake API server read it."""
    pods = {}
    stale = []
    for name, pod in kubelet.pods.items():
        stale += [(name, process.pid, process.ticks) for process in (*pod.stale, *pod.terminating)]
        if pod.manifest and pod.process:
            pods[name] = {
                "uid": pod.manifest.uid,
                "pid": pod.process.pid,
                "ticks": pod.process.ticks,
                "address": pod.address,
                "manifest": pod.manifest.text,
            }
    state = (kubelet.address, stale, pods)
    if state == kubelet.saved_state:
        return
    own_process = {"pid": kubelet.pid, "ticks": ticks_of(kubelet.pid)}
    node = {"name": name_of(kubelet.flags), "address": kubelet.address, "kubelet": own_process}
    STATE.parent.mkdir(parents=True, exist_ok=True)
    STATE.with_suffix(".new").write_text(json.dumps({"node": node, "pods": pods, "stale": stale}))
    STATE.with_suffix(".new").replace(STATE)
    kubelet.saved_state = state


def start_up(pid: int, argv: Sequence[str], at_once: bool, manifests: ManifestFolder) -> KubeletState:
    """Read the flags and adopt the running pods. Exit with status 1 if a flag is unknown."""
    began = time.monotonic()
    source = f"kubelet[{pid}]"
    if flag := find_unknown_flag(argv):
        message = f'run.go:72] "command failed" err="failed to parse kubelet flag: unknown flag: {flag}"'
        sys.stderr.write(format_log_line(source, f"E{time.strftime('%m%d %H:%M:%S')}.000000 {pid} {message}"))
        raise SystemExit(1)
    sys.stderr.write(format_log_line(source, f"flags: {' '.join(argv[1:])}"))
    saved_state = json.loads(STATE.read_text()) if STATE.exists() else {"node": {"address": ""}, "pods": {}}
    registered_address = saved_state["node"]["address"]
    flags = Flags(tuple(argv))
    address = address_of(flags, registered_address)
    kubelet = KubeletState(pid, flags, {}, address, registered_address or address)
    delay = 0.0
    if not at_once:
        delay = FIRST_POD_API if any_accepts_connection(api_servers()) else FIRST_POD
    sys.stderr.write(format_log_line(source, f"first static pod after {delay:g} s"))
    adopt_pods(kubelet, saved_state, manifests.read(), began + delay)
    # An old pod is not stopped before its replacement has started.
    kubelet.api_checked_at = began + delay
    return kubelet


def main(pid: int, argv: Sequence[str], at_once: bool) -> None:
    """Check the manifests and the pods ten times a second, for as long as the placeholder process `pid` runs."""
    manifests = ManifestFolder()
    kubelet = start_up(pid, argv, at_once, manifests)
    uses_old_address = STATUS_FAILS.exists()
    STATUS_FAILS.unlink(missing_ok=True)
    save_state(kubelet)
    renewer = LeaseRenewer(name_of(kubelet.flags)) if is_worker() else None
    while (state := stat_of(pid)[0]) not in "ZX":
        if state == "T":
            time.sleep(POLL)
            continue
        wanted = manifests.read()
        now = time.monotonic()
        if now >= kubelet.address_checked_at + STATUS:
            kubelet.address_checked_at = now
            kubelet.address = address_of(kubelet.flags, kubelet.address)
        for name in [*wanted, *(n for n in kubelet.pods if n not in wanted)]:
            pod = kubelet.pods.setdefault(name, PodState())
            manifest = wanted.get(name)
            if (pod.manifest and pod.manifest.uid) != (manifest and manifest.uid):
                apply_manifest(pod, manifest, now)
            sync_pod(pod, now, kubelet.registered_address if uses_old_address else kubelet.address)
        stop_stale_pods(kubelet, now)
        save_state(kubelet)
        if renewer:
            renewer.renew_if_due()
        time.sleep(POLL)
