"""Makes the certificates of a test host expire. Namespaces cannot have a clock of their own."""

from __future__ import annotations

import base64
import re
from datetime import datetime, timedelta, timezone

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from etcd_renumber.rehearsal.lab.host import LabHost

PEM = re.compile(r"-----BEGIN CERTIFICATE-----\n.*?-----END CERTIFICATE-----\n", re.DOTALL)
EMBEDDED = re.compile(r"(?<=client-certificate-data: )\S+")
FIND = "find /etc/kubernetes /var/lib/kubelet/pki -type f -regex '.*[.]\\(crt\\|conf\\|pem\\)' ! -name '*ca.crt'"


def certificates_of(host: LabHost) -> dict[str, x509.Certificate]:
    """Return the certificates by file, without the CAs and kubelet's self-signed one."""
    certificates = {}
    for file in host.run_or_fail(["sh", "-c", f"{FIND} ! -name kubelet.crt"]).split():
        text = host.read_text(file)
        if embedded := EMBEDDED.search(text):
            text = base64.b64decode(embedded[0]).decode()
        if pem := PEM.search(text):
            certificates[file] = x509.load_pem_x509_certificate(pem[0].encode())
    return certificates


def expire_certificates(host: LabHost, ca_host: LabHost) -> None:
    """Sign each certificate again, with an expiry date that has just passed."""
    keys = {}
    for name in ("ca", "etcd/ca", "front-proxy-ca"):
        certificate, key = (ca_host.read_text(f"/etc/kubernetes/pki/{name}.{kind}").encode() for kind in ("crt", "key"))
        keys[x509.load_pem_x509_certificate(certificate).subject] = serialization.load_pem_private_key(key, None)
    end = datetime.now(timezone.utc) - timedelta(seconds=1)
    for file, old in certificates_of(host).items():
        builder = x509.CertificateBuilder().issuer_name(old.issuer).subject_name(old.subject)
        builder = builder.public_key(old.public_key()).serial_number(old.serial_number)
        builder = builder.not_valid_before(end - timedelta(days=365)).not_valid_after(end)
        for extension in old.extensions:
            builder = builder.add_extension(extension.value, extension.critical)
        pem = builder.sign(keys[old.issuer], hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
        text = EMBEDDED.sub(base64.b64encode(pem).decode(), PEM.sub(pem.decode(), host.read_text(file), count=1))
        host.path(file).write_text(text)


def expired_files(host: LabHost) -> set[str]:
    now = datetime.now(timezone.utc)
    return {file for file, certificate in certificates_of(host).items() if certificate.not_valid_after_utc < now}
