"""The paths and ports of etcd and the API server on a server."""

from __future__ import annotations

from dataclasses import dataclass

MANIFESTS = "/etc/kubernetes/manifests"


@dataclass(frozen=True)
class CertificatePaths:
    """The paths on a host of a certificate that contains IP addresses, of its key, and of its CA and the CA's key."""

    certificate: str
    key: str
    ca: str
    ca_key: str


@dataclass(frozen=True)
class HostLayout:
    """What a runbook needs to know about a server, apart from names and addresses."""

    # The directory with the API server's ca.crt.
    pki_dir: str
    # Empty if the host has no member.
    data_dir: str
    # Empty if etcd has no --wal-dir.
    wal_dir: str
    peer_port: int
    client_port: int
    # If the host has no API server, this is the port of the control plane, or else etcd's client port.
    api_port: int
    certificates: tuple[CertificatePaths, ...]
    # The certificate, the key and the CA for connections to the peer port, and to the client port.
    peer_tls: tuple[str, str, str]
    client_tls: tuple[str, str, str]
    # If all certificates are where kubeadm puts them, the runbook derives the paths of their keys and CAs.
    has_kubeadm_paths: bool
    # Whether etcd accepts TLS connections from its own host on the loopback address.
    listens_on_loopback: bool
