"""Creates certificates with openssl, like those of kubeadm and other installers."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

# With `make test-old-programs`, PATH has an old version, which is only for the scripts under test.
OPENSSL = shutil.which("openssl", path=os.defpath) or "openssl"
KUBEADM = """basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature, keyEncipherment
extendedKeyUsage = serverAuth, clientAuth
authorityKeyIdentifier = keyid
"""
KUBESPRAY = """extendedKeyUsage = clientAuth, serverAuth
basicConstraints = CA:FALSE
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid, issuer
"""
RICH = """basicConstraints = critical, CA:FALSE
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid, issuer:always
1.3.6.1.4.1.99999.1.2 = DER:0c05686f776479
extendedKeyUsage = critical, clientAuth, serverAuth, 1.2.3.4
nsComment = "all of this is printable"
keyUsage = digitalSignature
certificatePolicies = 1.2.3.4.5
"""
RICH_NAMES = "URI:spiffe://x/y, email:a@example.org, DNS:*.etcd.local, RID:1.2.3.4, IP:fd00::a, IP:192.168.100.10"
NAMES = "DNS:localhost, DNS:master1, IP:192.168.100.10, IP:127.0.0.1, IP:::1"


def openssl(*arguments: str | Path, stdin: str = "") -> str:
    result = subprocess.run([OPENSSL, *map(str, arguments)], input=stdin, capture_output=True, text=True, timeout=60)
    assert result.returncode == 0, result.stderr
    return result.stdout


def make_key(path: Path, kind: str = "EC") -> Path:
    options = ["-pkeyopt", "ec_paramgen_curve:P-256"] if kind == "EC" else ["-pkeyopt", "rsa_keygen_bits:2048"]
    openssl("genpkey", "-algorithm", kind, *(options if kind in ("EC", "RSA") else []), "-out", path)
    path.chmod(0o600)
    return path


def make_ca(folder: Path, name: str = "etcd-ca", kind: str = "EC") -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    key = make_key(folder / "ca.key", kind)
    openssl("req", "-x509", "-new", "-key", key, "-subj", f"/CN={name}", "-days", "3650", "-out", folder / "ca.crt")
    return folder / "ca.crt"


def cross_sign(ca: Path, root: Path) -> None:
    """Turn a self-signed CA certificate into an intermediate one of `root`, with the same key and name."""
    signer = ("-CA", root, "-CAkey", root.with_suffix(".key"))
    options = ("-set_serial", "2", "-days", "3000", "-extfile", "/dev/stdin")
    ca.write_text(openssl("x509", "-in", ca, *signer, *options, stdin="authorityKeyIdentifier = keyid\n"))


def make_leaf(
    path: Path, ca: Path, *, names: str = NAMES, extensions: str = KUBEADM, subject: str = "/CN=master1",
    kind: str = "EC", days: int = 365, key: Path | None = None,
) -> Path:  # fmt: skip
    key = key or make_key(path.with_suffix(".key"), kind)
    request = path.with_suffix(".req")
    config = path.with_suffix(".cnf")
    config.write_text("subjectKeyIdentifier = none\n" * ("subjectKeyIdentifier" not in extensions) + extensions)
    if names:
        config.write_text(config.read_text() + f"subjectAltName = {names}\n")
    openssl("req", "-new", "-utf8", "-key", key, "-subj", subject, "-out", request)
    openssl(
        "x509", "-req", "-in", request, "-CA", ca, "-CAkey", ca.with_suffix(".key"), "-set_serial", "7",
        "-days", str(days), "-extfile", config, "-out", path,
    )  # fmt: skip
    request.unlink()
    config.unlink()
    path.chmod(0o644)
    return path


def text_of(cert: Path) -> str:
    return openssl("x509", "-noout", "-text", "-certopt", "no_serial,no_sigdump,no_validity", "-in", cert)


def x509(cert: Path, *options: str) -> str:
    return openssl("x509", "-noout", *options, "-in", cert)
