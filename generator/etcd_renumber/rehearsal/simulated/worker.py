"""The fake kubelet on a worker: it keeps a connection to the API and renews the Lease of its Node."""

from __future__ import annotations

import encodings.idna  # noqa: F401 -- host names need it, and it cannot be imported from the host's root folder
import re
import socket
import ssl
import time
from base64 import b64decode
from contextlib import suppress

from etcd_renumber.rehearsal.simulated.api_objects import LEASES, NODE_LEASE
from etcd_renumber.rehearsal.simulated.kubeadm_files import KUBELET_CERTIFICATE
from etcd_renumber.rehearsal.simulated.node import KUBELET_CONF, api_of_kubelet

CONTROLLER_CONF = KUBELET_CONF.with_name("controller-manager.conf")
CONNECT_TIMEOUT = 1.0


def is_worker() -> bool:
    """Return whether the host has a kubelet but no control plane kubeconfigs.

    etcd.yaml is not a reliable sign, because etcd may be a systemd service or its manifest may have been moved away.
    """
    return KUBELET_CONF.exists() and not CONTROLLER_CONF.exists()


def connect_to_api() -> socket.socket | None:
    """Connect to the server in kubelet.conf. Return None if that fails."""
    server = api_of_kubelet()
    with suppress(OSError):
        return socket.create_connection(server, CONNECT_TIMEOUT) if server else None
    return None


class LeaseRenewer:
    """Renews the Node's Lease with kubelet's certificate."""

    def __init__(self, name: str) -> None:
        self.path = f"{LEASES}/kube-node-lease/leases/{name}"
        self.server = api_of_kubelet()
        self.context = _tls_context()
        self.due = 0.0

    def renew_if_due(self) -> None:
        """Renew the Lease if it is due. If the API is down, the next renewal tries again."""
        if time.monotonic() < self.due or not self.server:
            return
        self.due = time.monotonic() + NODE_LEASE
        request = f"PUT {self.path} HTTP/1.0\r\nHost: kubernetes\r\nContent-Length: 0\r\n\r\n"
        with (
            suppress(OSError),
            socket.create_connection(self.server, CONNECT_TIMEOUT) as raw,
            self.context.wrap_socket(raw, server_hostname=self.server[0]) as connection,
        ):
            connection.sendall(request.encode())
            connection.recv(65536)


def _tls_context() -> ssl.SSLContext:
    """Return TLS settings with the CA from kubelet.conf and kubelet's certificate."""
    match = re.search(r"certificate-authority-data: (\S+)", KUBELET_CONF.read_text())
    context = ssl.create_default_context(cadata=b64decode(match[1]).decode() if match else None)
    context.load_cert_chain(KUBELET_CERTIFICATE)
    return context
