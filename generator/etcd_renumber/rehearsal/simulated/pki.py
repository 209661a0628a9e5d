"""Throwaway certificates like kubeadm's. They are created with the openssl command, once per process.

As with kubeadm 1.20, server and peer certificates are valid for both server and client authentication. They contain
localhost, the host's name, its address and both loopback addresses. Client certificates have no SANs. Keys have mode
0600, and the hosts have the CA keys too.
"""

from __future__ import annotations

import subprocess
import tempfile
from functools import cache
from ipaddress import ip_address
from pathlib import Path, PurePosixPath
from typing import Literal

from etcd_renumber.rehearsal.lab.certificates import PKI, KeyPair
from etcd_renumber.rehearsal.lab.host_spec import HostSpec

KeyType = Literal["EC", "RSA"]
DEFAULT_CA_SET = "default"
KEY_OPTIONS = {"EC": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "RSA": ["rsa:2048"]}
SERVICE_NAMES = ("kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local")
SERVER = "serverAuth"
CLIENT = "clientAuth"
SERVER_AND_CLIENT = f"{SERVER}, {CLIENT}"
MASTERS = "/O=system:masters"


def _openssl(*arguments: str | Path) -> str:
    result = subprocess.run(["openssl", *map(str, arguments)], capture_output=True, text=True, check=False, timeout=60)
    if result.returncode:
        raise RuntimeError(f"openssl {' '.join(map(str, arguments))}: {result.stderr}")
    return result.stdout


def authority(name: str = "etcd-ca", kind: KeyType = "EC", ca_set: str = DEFAULT_CA_SET) -> KeyPair:
    """Return the CA with the subject CN=`name`. Another `ca_set` gives another CA with the same subject."""
    return _authority(name, kind, ca_set)


@cache
def _authority(name: str, kind: KeyType, ca_set: str) -> KeyPair:
    # This argument only keeps the entries of the cache apart.
    del ca_set
    with tempfile.TemporaryDirectory() as folder:
        conf, key, crt = (Path(folder) / n for n in ("conf", "key", "crt"))
        conf.write_text(
            "[req]\ndistinguished_name = dn\n[dn]\n[ca]\nbasicConstraints = critical, CA:TRUE\n"
            "keyUsage = critical, digitalSignature, keyEncipherment, keyCertSign\nsubjectKeyIdentifier = hash\n"
        )
        arguments = ("-subj", f"/CN={name}", "-days", "3650", "-keyout", key, "-out", crt)
        _openssl(
            "req", "-config", conf, "-x509", "-extensions", "ca", "-nodes", "-newkey", *KEY_OPTIONS[kind], *arguments
        )
        return KeyPair(crt.read_text(), key.read_text())


@cache
def issue_certificate(
    ca: KeyPair,
    subject: str,
    usage: str,
    names: tuple[str, ...] = (),
    kind: KeyType = "EC",
    days: int = 365,
    part: str = "",
) -> KeyPair:
    """Return a certificate signed by `ca`. `names` are its SANs, in order. Another `part` gives another key."""
    with tempfile.TemporaryDirectory() as folder:
        conf, key, crt, request = (Path(folder) / n for n in ("conf", "key", "crt", "request"))
        cacrt = Path(folder) / "ca.crt"
        cakey = Path(folder) / "ca.key"
        cacrt.write_text(ca.crt)
        cakey.write_text(ca.key)
        text = "basicConstraints = critical, CA:FALSE\nkeyUsage = critical, digitalSignature, keyEncipherment\n"
        text += f"extendedKeyUsage = {usage}\nauthorityKeyIdentifier = keyid\n"
        text += f"subjectAltName = {', '.join(map(_san, names))}\n" if names else ""
        conf.write_text(f"[req]\ndistinguished_name = dn\n[dn]\n[leaf]\n{text}")
        arguments = ("-subj", subject, "-nodes", "-keyout", key, "-out", request)
        _openssl("req", "-config", conf, "-new", "-newkey", *KEY_OPTIONS[kind], *arguments)
        signing = ("-CA", cacrt, "-CAkey", cakey, "-CAcreateserial", "-extfile", conf, "-extensions", "leaf")
        _openssl("x509", "-req", "-in", request, *signing, "-days", str(days), "-out", crt)
        return KeyPair(crt.read_text(), key.read_text())


def _san(name: str) -> str:
    try:
        return f"IP:{ip_address(name)}"
    except ValueError:
        return f"DNS:{name}"


def etcd_client(kind: KeyType = "EC", ca_set: str = DEFAULT_CA_SET) -> KeyPair:
    """Return kubeadm's healthcheck-client certificate, which has full access to etcd."""
    return issue_certificate(
        authority("etcd-ca", kind, ca_set), f"{MASTERS}/CN=kube-etcd-healthcheck-client", CLIENT, (), kind
    )


def certificate_files(spec: HostSpec, kind: KeyType = "EC", ca_set: str = DEFAULT_CA_SET) -> dict[str, str]:
    """Return a host's certificates and keys by path: at kubeadm's paths, and at those in its manifests."""
    flags = spec.etcd
    address = spec.address
    etcd, kube, front = (authority(n, kind, ca_set) for n in ("etcd-ca", "kubernetes", "front-proxy-ca"))
    names = ("localhost", spec.name, *([address] if address else []), "127.0.0.1", "::1", *spec.sans)
    api = (*SERVICE_NAMES, spec.name, "10.96.0.1", *([address] if address else []), *spec.sans)
    allowed_cn = flags.get("peer-cert-allowed-cn") if flags else ""
    for flag in ("peer-cert-allowed-hostname", "client-cert-allowed-hostname"):
        allowed = [name for name in flags.get(flag).split(",") if name] if flags else []
        # One of the allowed names is enough.
        if not set(allowed) & set(names):
            names += tuple(allowed[:1])
    server, peer = (
        issue_certificate(etcd, f"/CN={allowed_cn or spec.name}", SERVER_AND_CLIENT, names, kind, part=part)
        for part in ("server", "peer")
    )
    pairs = {
        f"{PKI}/etcd/ca": etcd,
        f"{PKI}/etcd/server": server,
        f"{PKI}/etcd/peer": peer,
        f"{PKI}/etcd/healthcheck-client": etcd_client(kind, ca_set),
        f"{PKI}/apiserver-etcd-client": issue_certificate(
            etcd, f"{MASTERS}/CN=kube-apiserver-etcd-client", CLIENT, (), kind
        ),
        f"{PKI}/ca": kube,
        f"{PKI}/apiserver": issue_certificate(kube, "/CN=kube-apiserver", SERVER, api, kind),
        f"{PKI}/apiserver-kubelet-client": issue_certificate(
            kube, f"{MASTERS}/CN=kube-apiserver-kubelet-client", CLIENT, (), kind
        ),
        f"{PKI}/front-proxy-ca": front,
        f"{PKI}/front-proxy-client": issue_certificate(front, "/CN=front-proxy-client", CLIENT, (), kind),
    }
    texts = {f"{path}.{suffix}": getattr(pair, suffix) for path, pair in pairs.items() for suffix in ("crt", "key")}
    return texts | _named_in_manifests(spec, etcd, server, peer, kube, pairs[f"{PKI}/apiserver"])


def _named_in_manifests(
    spec: HostSpec, etcd: KeyPair, server: KeyPair, peer: KeyPair, kube: KeyPair, apiserver: KeyPair
) -> dict[str, str]:
    """Return the files that the flags of etcd and kube-apiserver refer to, and the key next to each CA."""
    groups = (
        (spec.etcd, "cert-file", "key-file", "trusted-ca-file", server, etcd),
        (spec.etcd, "peer-cert-file", "peer-key-file", "peer-trusted-ca-file", peer, etcd),
        (spec.apiserver, "tls-cert-file", "tls-private-key-file", "client-ca-file", apiserver, kube),
    )
    texts: dict[str, str] = {}
    for flags, crt, key, ca, pair, authority_ in groups:
        if flags and all(flags.get(flag) for flag in (crt, key, ca)):
            texts |= {flags.get(crt): pair.crt, flags.get(key): pair.key, flags.get(ca): authority_.crt}
            path = PurePosixPath(flags.get(ca))
            ca_key_path = path.with_name(f"{path.stem}-key.pem") if path.suffix == ".pem" else path.with_suffix(".key")
            texts[str(ca_key_path)] = authority_.key
    return texts
