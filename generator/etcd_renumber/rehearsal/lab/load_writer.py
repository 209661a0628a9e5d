"""The process that writes to etcd or to the Kubernetes API. `load.WriteLoad` starts it.

    python -m etcd_renumber.rehearsal.lab.load_writer OPTIONS

It reads these lines, and stops at the end of its input:

    +URL, -URL     a server was added or removed
    pause, resume  close all connections, as when the API is stopped on purpose; continue

It prints "KIND SECONDS TEXT" for these kinds of event:

    acked    the write of a key was acknowledged; each key is sent only once
    failed   a write was sent, and may or may not have been stored
    timeout  a write through the API failed because it reached the time limit
    refused  a connection could not be established, so nothing was sent
    read     a linearizable read from etcd returned current data
    unread   a read failed
    stale    a read returned an older revision than an earlier read, or lacked an acknowledged key
"""

from __future__ import annotations

import json
import os
import socket
import sys
import threading
import time
from abc import ABC, abstractmethod
from base64 import b64encode
from contextlib import suppress
from http.client import HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import urlsplit

from etcd_renumber.rehearsal.lab.load_events import client_tls_context, report_event

CONFIGMAPS = "/api/v1/namespaces/default/configmaps"
READ_INTERVAL = 0.1
VIP_CHECK_INTERVAL = 0.5


class WriteTarget(ABC):
    """What the writers write to, and the state that their threads share. All times are in seconds."""

    connect_timeout: float
    response_timeout: float
    stop_timeout: float
    # The wait before every attempt, and the further wait after an attempt without a connection.
    pause = 0.0
    retry_delay = 0.0
    # The shortest time from the start of one write to the start of the next, for one writer.
    period = 0.0
    # If set, the writers start on different servers, and a writer takes the next server after a failed write.
    spreads_writers = False
    # If set, a writer closes its connection to a server that is no longer in `urls`.
    leaves_removed_servers = False

    def __init__(self, options: dict[str, Any]) -> None:
        self.urls: list[str] = list(options["urls"])
        self.tls = client_tls_context(options["client"])
        self.done = threading.Event()
        self.paused = threading.Event()

    def connect(self, url: str) -> HTTPSConnection | None:
        """Return a connection after its TLS handshake. Report a failure and return None."""
        parts = urlsplit(url)
        connection = HTTPSConnection(parts.hostname or "", parts.port, timeout=self.connect_timeout, context=self.tls)
        try:
            connection.connect()
        except OSError as error:
            report_event("refused", f"{url} {type(error).__name__} {error}")
            connection.close()
            return None
        connection.sock.settimeout(self.response_timeout)
        return connection

    @abstractmethod
    def write(self, connection: HTTPSConnection, url: str, prefix: str, count: int) -> bool:
        """Send one write and report its outcome. Return whether it was acknowledged."""

    @abstractmethod
    def run_in_background(self) -> None:
        """Do the work that accompanies the writers."""


class EtcdTarget(WriteTarget):
    """Puts keys through etcd's JSON gateway, at a fixed rate. The value of each key is the key itself."""

    connect_timeout = 0.5
    response_timeout = 1.5
    stop_timeout = 3.0
    retry_delay = 0.02
    spreads_writers = True

    def __init__(self, options: dict[str, Any]) -> None:
        super().__init__(options)
        self.period = options["writers"] / options["rate"]
        self.api_path: str = options["api_path"]
        self.latest_key = ""

    def write(self, connection: HTTPSConnection, url: str, prefix: str, count: int) -> bool:
        """Put one key."""
        key = f"{prefix}/{count:07d}"
        _, error = self._post(connection, "put", key=key, value=key)
        if error:
            report_event("failed", f"{url} {key} {error}")
            return False
        report_event("acked", key)
        self.latest_key = key
        return True

    def run_in_background(self) -> None:
        """Read the latest acknowledged key from one member after another, with linearizable reads."""
        connections: dict[str, HTTPSConnection] = {}
        highest_revision = 0
        turn = 0
        while not self.done.wait(READ_INTERVAL):
            if self.paused.is_set():
                while connections:
                    connections.popitem()[1].close()
                continue
            urls = self.urls
            key = self.latest_key
            if not urls or not key:
                continue
            turn += 1
            url = urls[turn % len(urls)]
            connection = connections.pop(url, None) or self.connect(url)
            if connection is None:
                continue
            body, error = self._post(connection, "range", key=key)
            if error:
                report_event("unread", f"{url} {error}")
                connection.close()
                continue
            connections[url] = connection
            response = json.loads(body)
            revision = int(response["header"]["revision"])
            if revision < highest_revision:
                report_event("stale", f"{url} returned revision {revision} after revision {highest_revision}")
            elif not response.get("kvs"):
                report_event("stale", f"{url} does not have the acknowledged key {key}")
            else:
                report_event("read", str(revision))
            highest_revision = max(highest_revision, revision)

    def _post(self, connection: HTTPSConnection, operation: str, **fields: str) -> tuple[bytes, str]:
        """Return the body of the response and the error, one of which is empty."""
        request = {name: b64encode(value.encode()).decode() for name, value in fields.items()}
        try:
            connection.request("POST", f"{self.api_path}/kv/{operation}", json.dumps(request))
            response = connection.getresponse()
            body = response.read()
        except (OSError, HTTPException) as error:
            return b"", f"{type(error).__name__} {error}"
        return (body, "") if response.status == 200 else (b"", f"{response.status} {body[:100]!r}")


class ApiTarget(WriteTarget):
    """Creates ConfigMaps through the Kubernetes API, with a fixed pause after each one."""

    connect_timeout = 10.0
    response_timeout = 10.0
    stop_timeout = 11.0
    leaves_removed_servers = True

    def __init__(self, options: dict[str, Any]) -> None:
        super().__init__(options)
        self.pause = options["pause"]
        self.vip_urls: list[str] = []
        if options["vip_moves"]:
            old, new = self.urls
            self.urls = [old]
            self.vip_urls = [new, old]

    def write(self, connection: HTTPSConnection, url: str, prefix: str, count: int) -> bool:
        """Create one ConfigMap."""
        name = f"{prefix}-{count}"
        configmap = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}
        try:
            connection.request("POST", CONFIGMAPS, json.dumps(configmap), {"Content-Type": "application/json"})
            response = connection.getresponse()
            body = response.read()
        except TimeoutError as error:
            report_event("timeout", f"{name} {error}")
            return False
        except (OSError, HTTPException) as error:
            report_event("failed", f"{name} {type(error).__name__} {error}")
            return False
        if response.status != 201:
            report_event("failed", f"{name} {response.status} {body[:200]!r}")
            return False
        report_event("acked", name)
        return True

    def run_in_background(self) -> None:
        """If the VIP moves, use the new one while it responds, like a client whose kubeconfig was updated in time."""
        while self.vip_urls and not self.done.wait(VIP_CHECK_INTERVAL):
            for url in self.vip_urls:
                parts = urlsplit(url)
                with suppress(OSError), socket.create_connection((parts.hostname, parts.port or 443), timeout=1):
                    self.urls = [url]
                    break


def run_writer(target: WriteTarget, number: int) -> None:
    """Send one write after another on one connection. If a server refuses the connection, take the next one."""
    # The process ID keeps the keys of two loads on the same cluster apart.
    prefix = f"w{os.getpid()}-{number}"
    turn = number if target.spreads_writers else 0
    due = time.monotonic() + number * target.period / 8
    count = 0
    url = ""
    connection = None
    while not target.done.wait(target.pause):
        urls = target.urls
        is_paused = target.paused.is_set()
        if connection and (is_paused or (target.leaves_removed_servers and url not in urls)):
            connection.close()
            connection = None
        if not connection and not is_paused:
            if urls:
                url = urls[turn % len(urls)]
                connection = target.connect(url)
            if not connection:
                turn += 1
        if not connection:
            target.done.wait(target.retry_delay)
            continue

        now = time.monotonic()
        due = max(due + target.period, now)
        if target.done.wait(due - now):
            break
        count += 1
        if not target.write(connection, url, prefix, count):
            connection.close()
            connection = None
            if target.spreads_writers:
                turn += 1


def apply_command(target: WriteTarget, command: str) -> None:
    """Apply one line of standard input. The list of URLs is replaced, never changed, because threads read it."""
    if command == "pause":
        target.paused.set()
    elif command == "resume":
        target.paused.clear()
    else:
        url = command[1:]
        others = [other for other in target.urls if other != url]
        target.urls = [*others, url] if command.startswith("+") else others


def main(options: dict[str, Any]) -> None:
    """Write until standard input ends."""
    target = EtcdTarget(options) if options["target"] == "etcd" else ApiTarget(options)
    os.write(1, b"ready\n")
    threads = [threading.Thread(target=run_writer, args=(target, n), daemon=True) for n in range(options["writers"])]
    threads.append(threading.Thread(target=target.run_in_background, daemon=True))
    for thread in threads:
        thread.start()
    for line in sys.stdin:
        apply_command(target, line.strip())
    target.done.set()
    for thread in threads:
        thread.join(target.stop_timeout)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
