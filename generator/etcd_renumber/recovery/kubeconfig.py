"""The kubeconfig of the user who runs `recover`."""

from __future__ import annotations

import base64
import os
import re
import shutil
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml

from etcd_renumber.model.addresses import Address, renumber, url_of
from etcd_renumber.model.checksums import fingerprint

# Example: client-certificate-data: LS0t
CLIENT_CERTIFICATE = re.compile(r"""(client-certificate-data"?: *["']?)([A-Za-z0-9+/=]+)""")


def own_kubeconfig() -> Path:
    """Return the path of ~/.kube/config. Under sudo, it is that of the user who ran sudo."""
    user = os.environ.get("SUDO_USER", "") if os.geteuid() == 0 else ""
    return Path(os.path.expanduser(f"~{user}/.kube/config"))


def renumber_servers(path: Path, cluster_ca: str, moves: Mapping[Address, Address]) -> str | None:
    """Return the file's text with the new address in this cluster's entries, or None if there is nothing to change.

    Another cluster may now have the old address, so an entry counts only if it has this cluster's CA.
    Raises OSError or ValueError if the file exists but cannot be read.
    """
    try:
        text = path.read_bytes().decode("utf-8")
        document = yaml.compose(text, yaml.SafeLoader)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except (RecursionError, yaml.YAMLError):
        # The parser's message quotes the file, which contains a key.
        raise ValueError("it is not valid YAML") from None
    spans = set()
    entries = _value_of(document, "clusters")
    for entry in entries.value if isinstance(entries, yaml.SequenceNode) else ():
        cluster = _value_of(entry, "cluster")
        server = _value_of(cluster, "server")
        is_stale = isinstance(server, yaml.ScalarNode) and url_of(server.value).address in moves
        if is_stale and _ca_fingerprint_of(cluster, path.parent) == cluster_ca:
            spans.add((server.start_mark.index, server.end_mark.index))
    for start, end in sorted(spans, reverse=True):
        text = text[:start] + renumber(text[start:end], moves) + text[end:]
    return text if spans else None


def replace_certificates(path: Path, replacements: Mapping[str, str]) -> str | None:
    """Return the file's text with the renewed client certificates, or None if it has none of the old ones."""
    text = path.read_bytes().decode("utf-8") if path.exists() else ""
    renewed = CLIENT_CERTIFICATE.sub(lambda match: match[1] + replacements.get(match[2], match[2]), text)
    return renewed if renewed != text else None


def replace_with_backup(path: Path, text: str, suffix: str) -> Path:
    """Write the file, and return the path of its backup. Both keep its owner and mode. Raises OSError."""
    path = path.resolve()
    backup = path.with_name(f"{path.name}.before-{suffix}")
    staged = path.with_name(f"{path.name}.etcd-renumber")
    if not backup.exists():
        _write_like(path, backup, path.read_bytes())
    _write_like(path, staged, text.encode())
    staged.replace(path)
    return backup


def _write_like(original: Path, path: Path, content: bytes) -> None:
    """Write a file with the owner and the mode of `original`."""
    path.unlink(missing_ok=True)
    # The file contains a key, so at first only its owner can read it.
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
        if os.geteuid() == 0:
            os.fchown(file.fileno(), original.stat().st_uid, original.stat().st_gid)
        shutil.copymode(original, path)


def _value_of(node: Any, key: str) -> Any:
    """Return the value of a key in a YAML mapping node, or None."""
    pairs = node.value if isinstance(node, yaml.MappingNode) else ()
    return next((value for name, value in pairs if name.value == key), None)


def _ca_fingerprint_of(cluster: Any, directory: Path) -> str:
    """Return the fingerprint of an entry's CA, or "" if it has none."""
    data = _value_of(cluster, "certificate-authority-data")
    file = _value_of(cluster, "certificate-authority")
    with suppress(OSError, ValueError, TypeError):
        if data is not None:
            return fingerprint(base64.b64decode(re.sub(r"\s", "", data.value)).decode())
        if file is not None:
            return fingerprint((directory / file.value).read_text(encoding="utf-8"))
    return ""
