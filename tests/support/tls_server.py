"""A TLS server on loopback, its certificates, and a way to run the library's clients against it."""

from __future__ import annotations

import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from tests.support import lib_call

MEMBERS = '[{"id":1,"peerURLs":["https://127.0.0.1:2380"],"name":"master1"}]'
ONLY_LOOPBACK = """sleep() { :; }
own_addresses() { echo 127.0.0.1; }
addresses_of_other_members() { :; }
api_server_addresses() { echo 127.0.0.1; }
"""


@dataclass(frozen=True)
class Pki:
    """`leaf` is signed by `intermediate`. `chain` contains both."""

    root: Path
    intermediate: Path
    leaf: Path
    chain: Path
    key: Path
    other_ca: Path


@contextmanager
def server(pki: Pki, ca: Path, status: str = "200 OK") -> Iterator[int]:
    """Yield the port of a server that, like a Go program, accepts clients with a chain to any certificate in `ca`."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pki.chain, pki.key)
    context.load_verify_locations(ca)
    context.verify_mode = ssl.CERT_REQUIRED
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN

    def serve() -> None:
        with suppress(OSError):
            while True:
                with listener.accept()[0] as plain, suppress(OSError), context.wrap_socket(plain, True) as connection:
                    connection.recv(4096)
                    connection.sendall(f"HTTP/1.0 {status}\r\n\r\n{MEMBERS}".encode())

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()


def call(tmp: Path, port: int, certificate: Path, key: Path, ca: Path, code: str) -> subprocess.CompletedProcess[str]:
    """Run library code on a host whose etcd and API server are both on this port."""
    declarations = f"""etcd_ports {port} {port}; etcd_peer_tls {certificate} {key} {ca}; api_server {port} {ca}
        admin_credential() {{ if [[ $1 == client-key ]]; then cat {key}; else cat {certificate}; fi; }}
        kubelet_credential() {{ admin_credential "$1"; }}
        API_CERTIFICATE[$HOST]={certificate} API_KEY[$HOST]={key} API_ETCD_CA[$HOST]={ca}
        OLD_ADDRESS[master1]=127.0.0.1 NEW_ADDRESS[master1]=127.0.0.1 OLD=127.0.0.1 NEW=127.0.0.1
        declare -A MEMBER_OF=([master1]=master1)
    """
    return lib_call.call(tmp, ONLY_LOOPBACK + declarations + code)
