"""One archive for the ticket: the change folder, its evidence and its signatures. Same files, same bytes."""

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

from etcd_renumber.artifacts.review import must_be_a_change_folder
from etcd_renumber.artifacts.write import SUMS, is_plain, mode_of, put
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem, Refused, refusing

LARGEST = 200 << 20
GZIP_MAGIC = b"\x1f\x8b"
BUNDLE_AGAIN = "do not use this archive; create it again with etcd-renumber bundle"


@dataclass(frozen=True)
class Source:
    """A change folder to check. For a bundle, `folder` is a temporary copy and `shown_as` is its path in the archive."""

    folder: Path
    shown_as: Path | None = None
    archive_problems: tuple[Problem, ...] = ()

    def report(self, problems: Sequence[Problem]) -> list[Problem]:
        """Return the problems of the archive, followed by `problems` without the path of the temporary copy."""
        if self.shown_as is None:
            return list(problems)
        copy, shown = str(self.folder), str(self.shown_as)
        # Hints contain commands that need an unpacked folder, so they get a placeholder.
        renamed = [
            replace(
                p,
                fact=p.fact.replace(copy, shown),
                place=p.place.replace(copy, shown),
                hint=p.hint.replace(copy, "FOLDER"),
            )
            for p in problems
        ]
        return [*self.archive_problems, *renamed]


def bundle(folder: Path, target: Path) -> str:
    """Write `target`, a .tar.gz of every plain file below `folder`, and return its sha256.

    Sorted by name, no owner, no time: two people who bundle the same folder get the same hash. Raises Refused for no
    change folder, for a link in it, and for a target inside it.
    """
    must_be_a_change_folder(folder)
    if target.resolve().is_relative_to(folder.resolve()):
        hint = "use -o to write it outside the change folder"
        raise Refused(Problem("the bundle would contain itself", str(target), hint=hint, code="bundle-inside-folder"))
    with refusing(folder):
        archive = packed(folder, folder.resolve().name)
    put(target, archive)
    return sha256(archive)


@contextmanager
def as_folder(path: Path) -> Iterator[Source]:
    """Yield a change folder as it is, or a bundle unpacked into a temporary folder. Raises Refused for an unusable archive."""
    if not _is_archive(path):
        yield Source(path)
        return
    files, problems = read_archive(path)
    prefix = _folder_prefix(files)
    if prefix is None:
        fact = f"the archive does not contain a change folder with {SUMS}"
        raise Refused(*problems, Problem(fact, str(path), hint=BUNDLE_AGAIN, code="not-a-bundle"))
    for name in files:
        if not name.startswith(prefix):
            fact = f"the archive entry {name!r} is outside the change folder {prefix!r}"
            problems.append(Problem(fact, str(path), hint=BUNDLE_AGAIN, code="archive-extra-entry"))
    with tempfile.TemporaryDirectory(prefix="etcd-renumber-") as temporary:
        source = Source(Path(temporary, "bundle"), path / prefix, tuple(problems))
        try:
            for name, content in files.items():
                if name.startswith(prefix):
                    _extract(source.folder / name.removeprefix(prefix), content, path, name)
            yield source
        except Refused as refused:
            raise Refused(*source.report(refused.problems)) from None


def _is_archive(path: Path) -> bool:
    """Recognise an archive by its name or by its first bytes, because `bundle -o` accepts any name."""
    if not path.is_file():
        return False
    with refusing(path), path.open("rb") as file:
        return path.name.endswith((".tar.gz", ".tgz")) or file.read(len(GZIP_MAGIC)) == GZIP_MAGIC


def _folder_prefix(files: dict[str, bytes]) -> str | None:
    """Return "NAME/" of the change folder in an archive, "" if its files are at the top, or None if there is none."""
    if SUMS in files:
        return ""
    return next((name.removesuffix(SUMS) for name in files if name.partition("/")[2] == SUMS), None)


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
    problems, size = [], 0
    try:
        with tarfile.open(path, "r:gz") as archive:
            for entry in archive:
                name, size = entry.name.removeprefix("./"), size + entry.size + tarfile.BLOCKSIZE
                if size > LARGEST:
                    raise tarfile.ReadError(f"its content is larger than {LARGEST >> 20} MiB")
                if problem := _entry_problem(entry, name, name in files, path):
                    problems.append(problem)
                if entry.isreg() and is_plain(name) and (content := archive.extractfile(entry)):
                    files[name] = content.read()
    except (OSError, EOFError, tarfile.TarError, zlib.error) as error:
        fact, hint = f"cannot read the archive: {error}", "create or copy it again"
        raise Refused(Problem(fact, str(path), hint=hint, code="archive-unreadable")) from None
    return files, problems


def _entry_problem(entry: tarfile.TarInfo, name: str, is_duplicate: bool, archive: Path) -> Problem | None:
    if entry.isdir() and name == ".":
        return None
    if not is_plain(name):
        what, code = "has an unsafe name", "archive-unsafe-name"
    elif entry.issym() or entry.islnk():
        what, code = f"is a link to {entry.linkname!r}", "archive-link"
    elif not entry.isreg() and not entry.isdir():
        what, code = "is not a regular file", "archive-special-file"
    elif is_duplicate:
        what, code = "appears more than once", "archive-duplicate-entry"
    else:
        return None
    return Problem(f"the archive entry {entry.name!r} {what}", str(archive), hint=BUNDLE_AGAIN, code=code)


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
                hint = "replace it with a regular file; a change folder must not contain links"
                raise Refused(Problem("this is a symbolic link", str(path), hint=hint, code="symbolic-link"))
            if path.is_file() and not any(part.startswith(".") for part in inside.split("/")):
                _add(archive, path, f"{name}/{inside}")
    return raw.getvalue()


def _add(archive: tarfile.TarFile, path: Path, name: str) -> None:
    content = path.read_bytes()
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    entry.mode = mode_of(name)
    archive.addfile(entry, io.BytesIO(content))
