"""The bash library of this release, which every host's folder gets as lib/."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache

from etcd_renumber.assets import folder, template
from etcd_renumber.model.checksums import sha256


@cache
def library_files() -> Mapping[str, str]:
    """Return the text of each file by its path in a host's folder."""
    names = sorted(f"lib/{path.name}" for path in (folder("templates") / "lib").glob("[!.]*.sh"))
    return {name: template(name) for name in names}


def library_checksum(files: Mapping[str, str]) -> str:
    """Return what `sha256sum lib/*.sh | sha256sum` prints for these files."""
    return sha256("".join(f"{sha256(files[name])}  {name}\n" for name in sorted(files)))


@cache
def release_checksum() -> str:
    """Return the checksum of this release's library."""
    return library_checksum(library_files())
