"""The connections that the fake API server keeps to each of its --etcd-servers, if etcd is on other hosts.

Like a real API server, it uses TLS with its own certificate. Unlike a real one, it retries without backoff.
"""

from __future__ import annotations

import select
import socket
import ssl
import threading
import time
from contextlib import suppress
from ipaddress import ip_address
from urllib.parse import urlsplit

from etcd_renumber.rehearsal.lab.host_spec import Flags
from etcd_renumber.rehearsal.simulated.api_objects import StaticPod

CONNECT_TIMEOUT = 1.0
CHECK_INTERVAL = 0.5


class EtcdConnections:
    """The connections of one kube-apiserver, for as long as its process runs."""

    def __init__(self, pod: StaticPod, flags: Flags) -> None:
        self.pod = pod
        self.flags = flags
        parts = [urlsplit(url) for url in flags.get("etcd-servers").split(",")]
        self.servers = [(p.hostname or "", p.port or 2379) for p in parts]
        self.open: dict[tuple[str, int], ssl.SSLSocket] = {}
        if self.is_remote:
            threading.Thread(target=self._maintain, daemon=True).start()

    @property
    def is_remote(self) -> bool:
        """Whether any server is not on a loopback address."""
        return any(not ip_address(host).is_loopback for host, _ in self.servers)

    @property
    def is_connected(self) -> bool:
        """Whether any server is connected."""
        return bool(self.open)

    def _maintain(self) -> None:
        while self.pod.is_running:
            for server in self.servers:
                if server not in self.open and (connection := self._connect(server)):
                    self.open[server] = connection
            for server, connection in list(self.open.items()):
                if select.select([connection], [], [], 0)[0] and not self._is_open(connection):
                    self.open.pop(server).close()
            time.sleep(CHECK_INTERVAL)
        for connection in self.open.values():
            connection.close()
        self.open = {}

    def _connect(self, server: tuple[str, int]) -> ssl.SSLSocket | None:
        with suppress(OSError):
            context = ssl.create_default_context(cafile=self.flags.get("etcd-cafile"))
            context.load_cert_chain(self.flags.get("etcd-certfile"), self.flags.get("etcd-keyfile"))
            raw = socket.create_connection(server, CONNECT_TIMEOUT)
            return context.wrap_socket(raw, server_hostname=server[0])
        return None

    def _is_open(self, connection: ssl.SSLSocket) -> bool:
        try:
            connection.settimeout(0.1)
            return bool(connection.recv(4096))
        except TimeoutError:
            return True
        except OSError:
            return False
