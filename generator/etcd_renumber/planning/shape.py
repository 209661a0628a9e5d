"""How a member's etcd and API lie on their host: what the plain runbook has to know beside names and addresses."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property, lru_cache
from pathlib import PurePosixPath

from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.model.addresses import url_of
from etcd_renumber.model.change import Facts
from etcd_renumber.model.etcd_on_host import Etcd

MANIFESTS = "/etc/kubernetes/manifests"
# Where etcd answers its own host on loopback: the address itself, or every address.
HERE = {4: ("127.0.0.1", "0.0.0.0", "::"), 6: ("::1", "::")}


@dataclass(frozen=True)
class Signed:
    """A certificate that holds addresses, with its key, and the CA that has signed it with that one's key: paths on the host."""

    certificate: str
    key: str
    ca: str
    ca_key: str


@dataclass(frozen=True)
class Shape:
    """`pki` has ca.crt of the API. `peer` and `client` are certificate, key and CA of calls to the peer port, and to the client
    port. The port of the API is etcd's own where the host has none."""

    pki: str
    data: str
    wal: str
    peer_port: int
    client_port: int
    api_port: int
    signed: tuple[Signed, ...]
    peer: tuple[str, str, str]
    client: tuple[str, str, str]

    @cached_property
    def is_kubeadms(self) -> bool:
        """Whether all of them are where kubeadm puts them: then the runbook can name them by its rule."""
        own = [Signed(f"{self.pki}/{n}.crt", f"{self.pki}/{n}.key", *_ca(f"{self.pki}/{n}")) for n in NAMES]
        return [*self.signed] in (own, own[1:]) and self.peer[2] == self.client[2]


NAMES = ("apiserver", "etcd/server", "etcd/peer")


@lru_cache(maxsize=16)
def _ca(name: str) -> tuple[str, str]:
    folder = PurePosixPath(name).parent
    return f"{folder}/ca.crt", f"{folder}/ca.key"


@lru_cache(maxsize=16)
def shape_of(facts: Facts) -> Shape:
    """Of one host. Its facts must have an etcd."""
    etcd = facts.etcd
    assert etcd is not None, "check() has asked for it"
    api = api_flags(facts)
    ca = PurePosixPath(api.get("client-ca-file", "/etc/kubernetes/pki/ca.crt") if api else etcd.trusted_ca_file)
    signed = [
        Signed(etcd.cert_file, etcd.key_file, etcd.trusted_ca_file, key_of_ca(etcd.trusted_ca_file)),
        Signed(
            etcd.peer_cert_file, etcd.peer_key_file, etcd.peer_trusted_ca_file, key_of_ca(etcd.peer_trusted_ca_file)
        ),
    ]
    if {"tls-cert-file", "tls-private-key-file"} <= api.keys():
        signed.insert(0, Signed(api["tls-cert-file"], api["tls-private-key-file"], str(ca), key_of_ca(str(ca))))
    return Shape(
        str(ca.parent if api or ca.parent.name != "etcd" else ca.parents[1]),
        etcd.data_dir,
        etcd.wal_dir or "",
        etcd.peer_port,
        etcd.client_port,
        port_of(api) if api else etcd.client_port,
        tuple(dict.fromkeys(signed)),
        (etcd.peer_cert_file, etcd.peer_key_file, etcd.peer_trusted_ca_file),
        (etcd.cert_file, etcd.key_file, etcd.trusted_ca_file),
    )


def api_flags(facts: Facts) -> Mapping[str, str]:
    """Of the kube-apiserver on this host; empty where it has none."""
    return next((program_flags(t) for t in facts.manifests.values() if process_of_pod(t).name == "kube-apiserver"), {})


def port_of(api: Mapping[str, str]) -> int:
    """On which a kube-apiserver with these flags listens."""
    port = api.get("secure-port", "")
    return int(port) if port.isdecimal() else 6443


def answers_here(etcd: Etcd, version: int) -> bool:
    """Whether it answers its own host on loopback, with TLS."""
    urls = (url_of(u) for u in etcd.flags.get("listen-client-urls", "").split(","))
    return any(u.scheme == "https" and u.port == etcd.client_port and u.host in HERE[version] for u in urls)


@lru_cache(maxsize=16)
def key_of_ca(path: str) -> str:
    """Beside it, as kubeadm names it; for a ca.pem as cfssl, Kubespray, KubeKey and kubeasz do."""
    ca = PurePosixPath(path)
    return str(ca.with_name(f"{ca.stem}-key.pem") if ca.suffix == ".pem" else ca.with_suffix(".key"))
