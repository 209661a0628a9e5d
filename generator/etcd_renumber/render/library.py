"""The bash library of this release, which every host's folder gets as lib/."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache

from etcd_renumber.assets import folder, template
from etcd_renumber.model.checksums import sha256


@cache
def library_files() -> Mapping[str, str]:
    """Return the text of each file by its path in a host's folder."""
    templates = folder("templates")
    names = sorted(path.relative_to(templates).as_posix() for path in (templates / "lib").rglob("[!.]*.sh"))
    return {name: template(name) for name in names}


def library_checksum(files: Mapping[str, str]) -> str:
    """Return what `sha256sum lib/*.sh lib/*/*.sh | sha256sum` prints for these files."""
    names = sorted(files, key=lambda name: (name.count("/"), name))
    return sha256("".join(f"{sha256(files[name])}  {name}\n" for name in names))


@cache
def release_checksum() -> str:
    """Return the checksum of this release's library."""
    return library_checksum(library_files())
