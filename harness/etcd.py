"""The etcd programs of each supported minor version."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.binaries.etcd_download import etcd
from harness.paths import ROOT
from harness.versions import used_versions

MINORS = ("3.3", "3.4", "3.5", "3.6", "3.7")
# A minor version, and a folder to use for it instead of the one in the cache.
INSTALLED: dict[str, Path] = {}


def etcd_folder(minor: str) -> Path:
    """Return the folder with etcd and etcdctl of this minor version. Raises Refused if they cannot be obtained."""
    used_versions.append(f"etcd {minor}")
    return INSTALLED.get(minor) or etcd(minor, ROOT / ".cache" / "etcd")
