"""Derives the paths and ports of etcd and the API server from the facts of a host."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from ipaddress import ip_network
from pathlib import PurePosixPath

from etcd_renumber.manifests.apiserver import flags_of
from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.model.addresses import Address, url_of
from etcd_renumber.model.change import ApiServerPlan, Facts
from etcd_renumber.model.etcd_config import Etcd
from etcd_renumber.model.host_layout import CertificatePaths, HostLayout

# By IP version, the listen addresses that include loopback: that address itself, and the wildcards.
LOOPBACK_LISTENERS = {4: ("127.0.0.1", "0.0.0.0", "::"), 6: ("::1", "::")}
KUBEADM_CERTIFICATES = ("apiserver", "etcd/server", "etcd/peer")
DEFAULT_API_PORT = 6443


def layout_of(etcd: Etcd, api: Mapping[str, str], ip_version: int) -> HostLayout:
    """Return the layout of a member's host. `api` are the flags of its kube-apiserver, if it has one."""
    if api:
        pki_dir = _cluster_ca(api).parent
    else:
        ca = PurePosixPath(etcd.trusted_ca_file)
        pki_dir = ca.parent.parent if ca.parent.name == "etcd" else ca.parent

    client_tls = (etcd.cert_file, etcd.key_file, etcd.trusted_ca_file)
    peer_tls = (etcd.peer_cert_file, etcd.peer_key_file, etcd.peer_trusted_ca_file)
    all_tls = [*_serving_tls(api), client_tls, peer_tls]
    certificates = tuple(_certificate_paths(*tls) for tls in dict.fromkeys(all_tls))

    # A host with external etcd lacks the first of kubeadm's certificates, that of the API server.
    kubeadm = _kubeadm_certificates(pki_dir)
    has_one_etcd_ca = etcd.peer_trusted_ca_file == etcd.trusted_ca_file
    return HostLayout(
        pki_dir=str(pki_dir),
        data_dir=etcd.data_dir,
        wal_dir=etcd.wal_dir or "",
        peer_port=etcd.peer_port,
        client_port=etcd.client_port,
        api_port=secure_port_of(api) if api else etcd.client_port,
        certificates=certificates,
        peer_tls=peer_tls,
        client_tls=client_tls,
        has_kubeadm_paths=certificates in (kubeadm, kubeadm[1:]) and has_one_etcd_ca,
        listens_on_loopback=_listens_on_loopback(etcd, ip_version),
    )


def layout_without_member(api: Mapping[str, str], remote_etcd: Etcd) -> HostLayout:
    """Return the layout of a control plane node that connects to etcd on other hosts."""
    pki_dir = _cluster_ca(api).parent
    certificates = tuple(_certificate_paths(*tls) for tls in _serving_tls(api))
    return HostLayout(
        pki_dir=str(pki_dir),
        data_dir="",
        wal_dir="",
        peer_port=remote_etcd.peer_port,
        client_port=remote_etcd.client_port,
        api_port=secure_port_of(api),
        certificates=certificates,
        peer_tls=("", "", ""),
        client_tls=_etcd_client_tls(api),
        has_kubeadm_paths=certificates == _kubeadm_certificates(pki_dir)[:1],
        listens_on_loopback=False,
    )


def plan_api_server(manifest: str) -> ApiServerPlan:
    """Return the settings in the manifest of a kube-apiserver that connects to external etcd."""
    flags = flags_of(manifest)
    return ApiServerPlan(secure_port_of(flags), _etcd_client_tls(flags))


def api_flags(facts: Facts) -> Mapping[str, str]:
    """Return the flags of the kube-apiserver on this host. They are empty if it has none."""
    for text in facts.manifests.values():
        if process_of_pod(text).name == "kube-apiserver":
            return program_flags(text)
    return {}


def service_address_of(api: Mapping[str, str]) -> Address | None:
    """Return the address of the Service `kubernetes`, which is the first one of the first range in these flags."""
    try:
        return ip_network(api.get("service-cluster-ip-range", "").partition(",")[0], strict=False)[1]
    except (ValueError, IndexError):
        return None


def secure_port_of(api: Mapping[str, str]) -> int:
    """Return the port of the kube-apiserver with these flags."""
    port = api.get("secure-port", "")
    return int(port) if port.isdecimal() else DEFAULT_API_PORT


def _cluster_ca(api: Mapping[str, str]) -> PurePosixPath:
    return PurePosixPath(api.get("client-ca-file") or "/etc/kubernetes/pki/ca.crt")


def _serving_tls(api: Mapping[str, str]) -> list[tuple[str, str, str]]:
    """Return the API server's certificate, key and CA, if its flags name them."""
    if {"tls-cert-file", "tls-private-key-file"} <= api.keys():
        return [(api["tls-cert-file"], api["tls-private-key-file"], str(_cluster_ca(api)))]
    return []


def _etcd_client_tls(api: Mapping[str, str]) -> tuple[str, str, str]:
    return api.get("etcd-certfile", ""), api.get("etcd-keyfile", ""), api.get("etcd-cafile", "")


def _listens_on_loopback(etcd: Etcd, ip_version: int) -> bool:
    urls = map(url_of, etcd.flags.get("listen-client-urls", "").split(","))
    hosts = LOOPBACK_LISTENERS[ip_version]
    return any(url.scheme == "https" and url.port == etcd.client_port and url.host in hosts for url in urls)


@lru_cache(maxsize=16)
def _kubeadm_certificates(pki_dir: PurePosixPath) -> tuple[CertificatePaths, ...]:
    certificates = []
    for name in KUBEADM_CERTIFICATES:
        stem = f"{pki_dir}/{name}"
        certificates.append(_certificate_paths(f"{stem}.crt", f"{stem}.key", f"{PurePosixPath(stem).parent}/ca.crt"))
    return tuple(certificates)


@lru_cache(maxsize=16)
def _certificate_paths(certificate: str, key: str, ca: str) -> CertificatePaths:
    return CertificatePaths(certificate, key, ca, _key_of_ca(PurePosixPath(ca)))


def _key_of_ca(ca: PurePosixPath) -> str:
    """Return the path of a CA's key, which is in the same directory.

    kubeadm has ca.key for ca.crt. cfssl, Kubespray, KubeKey and kubeasz have ca-key.pem for ca.pem.
    """
    return str(ca.with_name(f"{ca.stem}-key.pem") if ca.suffix == ".pem" else ca.with_suffix(".key"))
