"""The process that watches the Leases, each API server's /readyz and each etcd process. `load.ApiLoad` starts it.

    python -m etcd_renumber.rehearsal.kubeadm.watcher OPTIONS

It prints a line for each change: "lease SECONDS NAME RENEWTIME", "ready SECONDS HOST yes|no" or "etcd SECONDS HOST
PID". The PID is 0 if etcd is not running. It stops at the end of its input.
"""

from __future__ import annotations

import http.client
import json
import os
import ssl
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from etcd_renumber.rehearsal.lab.load_events import client_tls_context, report_event
from etcd_renumber.rehearsal.lab.process import find_processes, running_name_of

TIMEOUT = 2.0
READY_INTERVAL = 0.5
ETCD_INTERVAL = 0.1
# No Lease is renewed more often than every 2 s.
LEASE_INTERVAL = 1.5
LEASES = {
    "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases": ("kube-controller-manager", "kube-scheduler"),
    "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases": (),
}


def get(address: str, port: int, path: str, tls: ssl.SSLContext) -> bytes:
    """Return the body of a response with status 200, or else nothing. Each request tests a new connection."""
    connection = http.client.HTTPSConnection(address, port, timeout=TIMEOUT, context=tls)
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        body = response.read()
        return body if response.status == 200 else b""
    except (OSError, http.client.HTTPException):
        return b""
    finally:
        connection.close()


def watch_leases(addresses: list[str], port: int, tls: ssl.SSLContext) -> Callable[[], None]:
    """Return a check that reports each renewal of a Lease once."""
    previous: dict[str, str] = {}

    def check() -> None:
        for path, wanted in LEASES.items():
            body = next(filter(None, (get(a, port, path, tls) for a in addresses)), b"")
            for item in json.loads(body)["items"] if body else ():
                name = item["metadata"]["name"]
                renewed = item["spec"].get("renewTime") or ""
                if (not wanted or name in wanted) and previous.get(name) != renewed:
                    previous[name] = renewed
                    report_event("lease", f"{name} {renewed}")

    return check


def watch_ready(host: str, addresses: list[str], port: int, tls: ssl.SSLContext) -> Callable[[], None]:
    """Return a check that reports whether a host's API server is ready on any of its addresses."""
    previous: list[str] = []

    def check() -> None:
        state = "yes" if any(get(a, port, "/readyz", tls) for a in addresses) else "no"
        if [state] != previous:
            previous[:] = [state]
            report_event("ready", f"{host} {state}")

    return check


def watch_etcd(host: str, pid_file: str) -> Callable[[], None]:
    """Return a check that reports etcd's process ID. It searches all processes only while etcd is not running."""
    previous: list[int] = []

    def check() -> None:
        state = (
            previous[0]
            if previous and previous[0] and running_name_of(previous[0]) == "etcd"
            else _find_etcd(Path(pid_file))
        )
        if [state] != previous:
            previous[:] = [state]
            report_event("etcd", f"{host} {state}")

    return check


def _find_etcd(pid_file: Path) -> int:
    """Return the process ID of a node's etcd, or 0 if etcd is not running or the node is off."""
    try:
        pids = find_processes("etcd", int(pid_file.read_text()), "net")
    except (OSError, ValueError):
        return 0
    return pids[0] if pids else 0


def repeat(check: Callable[[], None], seconds: float, done: threading.Event) -> None:
    """Run a check at fixed intervals. Missed checks are skipped."""
    while not done.is_set():
        began = time.monotonic()
        check()
        done.wait(max(0.0, began + seconds - time.monotonic()))


def main(options: dict[str, Any]) -> None:
    """Watch until standard input ends."""
    tls = client_tls_context(options["client"])
    port = options["port"]
    checks = [(watch_leases(options["addresses"], port, tls), LEASE_INTERVAL)]
    for host, settings in options["hosts"].items():
        if settings["addresses"]:
            checks.append((watch_ready(host, settings["addresses"], 6443, tls), READY_INTERVAL))
        if settings["pid_file"]:
            checks.append((watch_etcd(host, settings["pid_file"]), ETCD_INTERVAL))
    os.write(1, b"ready\n")
    done = threading.Event()
    threads = [threading.Thread(target=repeat, args=(check, s, done), daemon=True) for check, s in checks]
    for thread in threads:
        thread.start()
    for _ in sys.stdin:
        pass
    done.set()
    for thread in threads:
        thread.join(TIMEOUT)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
