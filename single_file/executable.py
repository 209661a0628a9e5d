"""Joins launcher.sh and the archive of a directory into one file."""

import gzip
import io
import platform
import tarfile
from pathlib import Path

from etcd_renumber.model.checksums import sha256

LAUNCHER = Path(__file__).with_name("launcher.sh")


def pack_executable(tree: Path) -> bytes:
    """Return the executable for this machine's processor. The same files give the same bytes."""
    files = {str(path.relative_to(tree)): path.read_bytes() for path in sorted(tree.rglob("*")) if path.is_file()}
    archive = _pack_archive({**files, "files": "\0".join(files).encode()})
    launcher = LAUNCHER.read_text(encoding="utf-8")
    values = {
        "@PLATFORM@": f"Linux {platform.machine()}",
        "@ARCHIVE_SHA256@": sha256(archive),
        "@SIZES_SHA256@": sha256("".join(f"{len(content)}\n" for content in files.values())),
        "@ARCHIVE_LINE@": str(launcher.count("\n") + 1),
    }
    for placeholder, value in values.items():
        launcher = launcher.replace(placeholder, value)
    return launcher.encode() + archive


def _pack_archive(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(mode="w", fileobj=buffer, format=tarfile.GNU_FORMAT) as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            entry.mode = 0o755 if name.startswith("bin/") else 0o644
            archive.addfile(entry, io.BytesIO(content))
    return gzip.compress(buffer.getvalue(), compresslevel=6, mtime=0)
