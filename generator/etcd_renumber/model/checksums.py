"""SHA-256 checksums, the digest of a plan, and CA fingerprints."""

from __future__ import annotations

import base64
import hashlib
import re


def sha256(content: str | bytes) -> str:
    """Return the checksum as `sha256sum` prints it. Text is encoded as UTF-8."""
    return hashlib.sha256(content.encode() if isinstance(content, str) else content).hexdigest()


def digest_of(change_json: str | bytes) -> str:
    """Return the digest that identifies a plan: the first 12 digits of the checksum of its change.json."""
    return sha256(change_json)[:12]


def fingerprint(pem: str) -> str:
    """Return the SHA-256 fingerprint of the first certificate in upper-case hex, or "" if there is no certificate."""
    certificate = re.search(r"-----BEGIN CERTIFICATE-----(.+?)-----END CERTIFICATE-----", pem, re.S)
    try:
        return sha256(base64.b64decode(certificate[1])).upper() if certificate else ""
    except ValueError:
        return ""
