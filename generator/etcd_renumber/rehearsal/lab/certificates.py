"""The locations of kubeadm's certificates, and a certificate with its key."""

from __future__ import annotations

from dataclasses import dataclass

PKI = "/etc/kubernetes/pki"
ETCD_PKI = f"{PKI}/etcd"


@dataclass(frozen=True)
class KeyPair:
    """A certificate and its private key, both as PEM."""

    crt: str
    key: str
