"""Creates and reads bundles. A bundle is one archive of a change folder with its evidence and signatures."""

from __future__ import annotations

import gzip
import io
import tarfile
import tempfile
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from etcd_renumber.artifacts.files import SHA256SUMS, is_safe_path, mode_of, write_file
from etcd_renumber.artifacts.integrity import require_change_folder
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem, Refused, refuse_os_errors

MAX_UNPACKED_BYTES = 200 << 20
GZIP_MAGIC = b"\x1f\x8b"
BUNDLE_AGAIN = "do not use this archive; create it again with etcd-renumber bundle"


@dataclass(frozen=True)
class OpenedFolder:
    """A change folder to check.

    For a bundle, `folder` is a temporary copy, and `shown_as` is its path in the archive.
    """

    folder: Path
    shown_as: Path | None = None
    archive_problems: tuple[Problem, ...] = ()

    def report(self, problems: Sequence[Problem]) -> list[Problem]:
        """Return the problems of the archive, followed by `problems` without the path of the temporary copy."""
        if self.shown_as is None:
            return list(problems)
        copy = str(self.folder)
        shown = str(self.shown_as)
        # Hints contain commands that need an unpacked folder, so they get a placeholder.
        renamed = [
            replace(
                problem,
                fact=problem.fact.replace(copy, shown),
                place=problem.place.replace(copy, shown),
                hint=problem.hint.replace(copy, "FOLDER"),
            )
            for problem in problems
        ]
        return [*self.archive_problems, *renamed]


def write_bundle(folder: Path, target: Path) -> str:
    """Write a .tar.gz of the regular files below `folder` to `target`, and return its SHA-256.

    Raises Refused if this is not a change folder, if it contains a link, or if `target` is inside it.
    """
    require_change_folder(folder)
    if target.resolve().is_relative_to(folder.resolve()):
        hint = "use -o to write it outside the change folder"
        raise Refused(Problem("the bundle would contain itself", str(target), hint=hint, code="bundle-inside-folder"))
    with refuse_os_errors(folder):
        archive = pack_folder(folder, folder.resolve().name)
    write_file(target, archive)
    return sha256(archive)


@contextmanager
def open_folder_or_bundle(path: Path) -> Iterator[OpenedFolder]:
    """Yield a change folder as it is, or a bundle unpacked into a temporary folder.

    Raises Refused if the archive cannot be used.
    """
    if not _is_archive(path):
        yield OpenedFolder(path)
        return
    files, problems = read_archive(path)
    prefix = _folder_prefix(files)
    if prefix is None:
        fact = f"the archive does not contain a change folder with {SHA256SUMS}"
        raise Refused(*problems, Problem(fact, str(path), hint=BUNDLE_AGAIN, code="not-a-bundle"))
    for name in files:
        if not name.startswith(prefix):
            fact = f"the archive entry {name!r} is outside the change folder {prefix!r}"
            problems.append(Problem(fact, str(path), hint=BUNDLE_AGAIN, code="archive-extra-entry"))
    with tempfile.TemporaryDirectory(prefix="etcd-renumber-") as temporary:
        opened = OpenedFolder(Path(temporary, "bundle"), path / prefix, tuple(problems))
        try:
            for name, content in files.items():
                if name.startswith(prefix):
                    _extract(opened.folder / name.removeprefix(prefix), content, path, name)
            yield opened
        except Refused as refused:
            raise Refused(*opened.report(refused.problems)) from None


def _is_archive(path: Path) -> bool:
    """Recognise an archive by its name or by its first bytes, because `bundle -o` accepts any name."""
    if not path.is_file():
        return False
    with refuse_os_errors(path), path.open("rb") as file:
        return path.name.endswith((".tar.gz", ".tgz")) or file.read(len(GZIP_MAGIC)) == GZIP_MAGIC


def _folder_prefix(files: dict[str, bytes]) -> str | None:
    """Return "NAME/" of the change folder in an archive, "" if it is at the top level, or None if there is none."""
    if SHA256SUMS in files:
        return ""
    return next((name.removesuffix(SHA256SUMS) for name in files if name.partition("/")[2] == SHA256SUMS), None)


def _extract(target: Path, content: bytes, archive: Path, name: str) -> None:
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
        with target.open("xb") as file:
            file.write(content)
    except OSError as error:
        fact = f"cannot unpack the archive entry {name!r}: {error.strerror}"
        raise Refused(Problem(fact, str(archive), code="archive-unreadable")) from None


def read_archive(path: Path) -> tuple[dict[str, bytes], list[Problem]]:
    """Return the regular files of an untrusted .tar.gz, and a problem for each entry that a bundle cannot have."""
    files: dict[str, bytes] = {}
    problems = []
    size = 0
    try:
        with tarfile.open(path, "r:gz") as archive:
            for entry in archive:
                name = entry.name.removeprefix("./")
                size += entry.size + tarfile.BLOCKSIZE
                if size > MAX_UNPACKED_BYTES:
                    raise tarfile.ReadError(f"its content is larger than {MAX_UNPACKED_BYTES >> 20} MiB")
                if problem := _entry_problem(entry, name, name in files, path):
                    problems.append(problem)
                if entry.isreg() and is_safe_path(name) and (content := archive.extractfile(entry)):
                    files[name] = content.read()
    except (OSError, EOFError, tarfile.TarError, zlib.error) as error:
        fact = f"cannot read the archive: {error}"
        hint = "create or copy it again"
        raise Refused(Problem(fact, str(path), hint=hint, code="archive-unreadable")) from None
    return files, problems


def _entry_problem(entry: tarfile.TarInfo, name: str, is_duplicate: bool, archive: Path) -> Problem | None:
    if entry.isdir() and name == ".":
        return None
    if not is_safe_path(name):
        reason = "has an unsafe name"
        code = "archive-unsafe-name"
    elif entry.issym() or entry.islnk():
        reason = f"is a link to {entry.linkname!r}"
        code = "archive-link"
    elif not entry.isreg() and not entry.isdir():
        reason = "is not a regular file"
        code = "archive-special-file"
    elif is_duplicate:
        reason = "appears more than once"
        code = "archive-duplicate-entry"
    else:
        return None
    return Problem(f"the archive entry {entry.name!r} {reason}", str(archive), hint=BUNDLE_AGAIN, code=code)


def pack_folder(folder: Path, name: str, without: tuple[str, ...] = ()) -> bytes:
    """Return a .tar.gz in which the folder is called `name`. Hidden files and the subfolders `without` are skipped.

    Entries are sorted by name and have no owner and no time, so the same files always give the same bytes.
    Raises Refused if the folder contains a symbolic link.
    """
    buffer = io.BytesIO()
    with (
        gzip.GzipFile(filename="", mode="wb", fileobj=buffer, mtime=0) as compressor,
        tarfile.open(mode="w", fileobj=compressor, format=tarfile.PAX_FORMAT) as archive,
    ):
        for path in sorted(folder.rglob("*"), key=lambda path: path.relative_to(folder).as_posix()):
            relative_path = path.relative_to(folder).as_posix()
            if relative_path.partition("/")[0] in without:
                continue
            if path.is_symlink():
                hint = "replace it with a regular file; a change folder must not contain links"
                raise Refused(Problem("this is a symbolic link", str(path), hint=hint, code="symbolic-link"))
            if path.is_file() and not any(part.startswith(".") for part in relative_path.split("/")):
                _add_file(archive, path, f"{name}/{relative_path}")
    return buffer.getvalue()


def _add_file(archive: tarfile.TarFile, path: Path, name: str) -> None:
    content = path.read_bytes()
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    entry.mode = mode_of(name)
    archive.addfile(entry, io.BytesIO(content))
