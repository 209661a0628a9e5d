"""Packs programs into single-layer Docker archives for `ctr -n k8s.io images import`."""

from __future__ import annotations

import hashlib
import io
import json
import platform
import tarfile
import tempfile
from collections.abc import Mapping
from pathlib import Path

PATH_VARIABLE = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def image(
    programs: Path | Mapping[str, Path], ref: str, to: Path, *entry: str, files: Mapping[str, Path] | None = None
) -> Path:
    """Write the image `ref`, such as "registry/etcd:3.7.3-0", to the archive `to`, and return `to`.

    `programs` is one file, which keeps its name, or a mapping from names in the image to files. Each program is placed
    in /usr/local/bin and gets a link in /. The entry point is `entry`, or the first program by default. `files` maps
    further paths in the image to files, such as the libraries of a dynamically linked program. The same input gives the
    same bytes.
    """
    programs_by_name = {programs.name: programs} if isinstance(programs, Path) else dict(programs)
    to.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=to.parent, prefix=f".{to.name}.") as scratch:
        layer = Path(scratch) / "layer.tar"
        archive = Path(scratch) / "whole.tar"
        with tarfile.open(layer, "w") as tar:
            _fill_layer(tar, programs_by_name, files or {})
        digest = hashlib.sha256(layer.read_bytes()).hexdigest()
        config = json.dumps(
            {
                "architecture": ARCHITECTURES.get(platform.machine(), platform.machine()),
                "os": "linux",
                "config": {
                    "Entrypoint": list(entry or [f"/usr/local/bin/{next(iter(programs_by_name))}"]),
                    "Env": [PATH_VARIABLE],
                },
                "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
            }
        ).encode()
        config_name = f"{hashlib.sha256(config).hexdigest()}.json"
        layer_name = f"{digest}/layer.tar"
        manifest = [{"Config": config_name, "RepoTags": [ref], "Layers": [layer_name]}]
        with tarfile.open(archive, "w") as tar:
            _add_file(tar, config_name, config)
            _add_file(tar, layer_name, layer)
            _add_file(tar, "manifest.json", json.dumps(manifest).encode())
        archive.rename(to)
    return to


def _fill_layer(tar: tarfile.TarFile, programs: Mapping[str, Path], files: Mapping[str, Path]) -> None:
    for folder, mode in (("tmp", 0o1777), ("usr", 0o755), ("usr/local", 0o755), ("usr/local/bin", 0o755)):
        directory = tarfile.TarInfo(folder)
        directory.type, directory.mode = tarfile.DIRTYPE, mode
        tar.addfile(directory)
    for name, path in programs.items():
        _add_file(tar, f"usr/local/bin/{name}", path, 0o755)
        link = tarfile.TarInfo(name)
        link.type, link.linkname = tarfile.SYMTYPE, f"usr/local/bin/{name}"
        tar.addfile(link)
    for name, path in files.items():
        _add_file(tar, name.lstrip("/"), path, 0o755)


def _add_file(tar: tarfile.TarFile, name: str, content: Path | bytes, mode: int = 0o644) -> None:
    """Add a file that is owned by root and dated 1970, so that the archive does not depend on this machine."""
    member = tarfile.TarInfo(name)
    member.mode = mode
    with open(content, "rb") if isinstance(content, Path) else io.BytesIO(content) as file:
        member.size = content.stat().st_size if isinstance(content, Path) else len(content)
        tar.addfile(member, file)
