"""One archive for the ticket: the change folder, its evidence and its signatures. Same files, same bytes."""

from __future__ import annotations

import gzip
import hashlib
import io
import tarfile
import zlib
from pathlib import Path

from etcd_renumber.change_folder.review import must_be_a_change_folder
from etcd_renumber.change_folder.write import is_plain, mode_of, put
from etcd_renumber.model.change import Problem
from etcd_renumber.model.errors import Refused, refusing

LARGEST = 200 << 20


def bundle(folder: Path, target: Path) -> str:
    """Write `target`, a .tar.gz of every plain file below `folder`, and return its sha256.

    Sorted by name, no owner, no time: two people who bundle the same folder get the same hash. Raises Refused for no
    change folder, for a link in it, and for a target inside it.
    """
    must_be_a_change_folder(folder)
    if target.resolve().is_relative_to(folder.resolve()):
        raise Refused(
            Problem("the bundle would contain itself", str(target), hint="write it outside of the folder, with -o")
        )
    with refusing(folder):
        archive = packed(folder, folder.resolve().name)
    put(target, archive)
    return hashlib.sha256(archive).hexdigest()


def unpacked(path: Path) -> dict[str, bytes]:
    """The plain files of a .tar.gz that may come from another machine: no link, no name that leads out. Raises Refused."""
    files, size = {}, 0
    try:
        with tarfile.open(path, "r:gz") as archive:
            for entry in archive:
                name, size = entry.name.removeprefix("./"), size + entry.size + tarfile.BLOCKSIZE
                if size > LARGEST:
                    raise tarfile.ReadError(f"it holds more than {LARGEST >> 20} MiB")
                if entry.isreg() and is_plain(name) and (content := archive.extractfile(entry)):
                    files[name] = content.read()
    except (OSError, EOFError, tarfile.TarError, zlib.error) as error:
        raise Refused(
            Problem(f"this archive cannot be read: {error}", str(path), hint="export or fetch it again")
        ) from None
    return files


def packed(folder: Path, name: str, without: tuple[str, ...] = ()) -> bytes:
    """The archive, in which the folder has this name and lacks the subfolders `without`."""
    raw = io.BytesIO()
    with (
        gzip.GzipFile(filename="", mode="wb", fileobj=raw, mtime=0) as packer,
        tarfile.open(mode="w", fileobj=packer, format=tarfile.PAX_FORMAT) as archive,
    ):
        for path in sorted(folder.rglob("*"), key=lambda p: p.relative_to(folder).as_posix()):
            inside = path.relative_to(folder).as_posix()
            if inside.partition("/")[0] in without:
                continue
            if path.is_symlink():
                raise Refused(
                    Problem(
                        "this is a link", str(path), hint="replace it by the file: a change folder has plain files only"
                    )
                )
            if path.is_file() and not any(part.startswith(".") for part in inside.split("/")):
                _add(archive, path, f"{name}/{inside}")
    return raw.getvalue()


def _add(archive: tarfile.TarFile, path: Path, name: str) -> None:
    content = path.read_bytes()
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    entry.mode = mode_of(name)
    archive.addfile(entry, io.BytesIO(content))
