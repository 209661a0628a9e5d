"""The change folder on disk: what was rendered before is replaced file by file, what a person made is never lost."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from etcd_renumber.model.checksums import digest_of, sha256
from etcd_renumber.model.problem import Problem, Refused, refusing

SUMS = "SHA256SUMS"
# Written before the first file and renamed to SHA256SUMS after the last: with both lists at hand, a run that was killed
# half-way leaves nothing that the next run does not know as its own.
NEXT = ".SHA256SUMS.next"
OTHER_FOLDER = "choose another folder with -o; nothing was written"
LINE = re.compile(r"([0-9a-f]{64})  (.+)")


@dataclass(frozen=True)
class Written:
    """Paths below the folder, sorted: new, other bytes than before, gone, and as they were."""

    added: tuple[str, ...]
    changed: tuple[str, ...]
    removed: tuple[str, ...]
    same: tuple[str, ...]


def write(folder: Path, files: dict[str, str], digest: str) -> Written:
    """Make `folder` hold these files (path below it to text, SHA256SUMS among them); `digest` is this plan's.

    Replaces and removes only what was rendered before and nobody edited. Raises Refused, before anything is changed,
    with every file that stands in the way; also for a folder that is not ours, or that another plan has begun.
    """
    with refusing(folder, "fix the cause and render again; no partly written file was left behind"):
        return _replace(folder, files, may_write(folder, files, digest))


def may_write(folder: Path, files: dict[str, str], digest: str) -> dict[str, set[str]]:
    """The hashes that files there were rendered with. Raises Refused with all that stands in the way."""
    known, problems = _known(folder), _not_ours(folder, files)
    if known and ("change.json" in known) != ("change.json" in files):
        fact = (
            "the output folder is a change folder"
            if "change.json" in known
            else "the output folder is not a change folder"
        )
        problems.append(Problem(fact, str(folder), hint=OTHER_FOLDER, code="output-wrong-kind"))
    elif folder.is_dir():
        problems += [*_begun(folder, digest), *_in_the_way(folder, files, known)]
    if problems:
        raise Refused(*problems)
    return known


def voided_signatures(folder: Path, new_sums: bytes) -> list[Problem]:
    """Return a warning if the folder is signed, and its SHA256SUMS is about to be replaced with another one."""
    with refusing(folder):
        signers = sorted(path.stem for path in (folder / "signatures").glob("*.sig"))
        if not signers or ((folder / SUMS).is_file() and (folder / SUMS).read_bytes() == new_sums):
            return []
    fact = f"the files have changed, so signatures of the previous files are no longer valid: {', '.join(signers)}"
    hint = "each signer must review and sign the folder again. Remove the signature of anyone who will not"
    return [Problem(fact, str(folder / "signatures"), hint=hint, severity="warning", code="signatures-voided")]


def put(path: Path, content: bytes) -> Path:
    """One file that stands in no list (a report, a signature, a bundle), whole or not at all. Raises Refused."""
    with refusing(path):
        _put(path, content)
    return path


def sums_of(folder: Path, list_name: str = SUMS) -> list[tuple[str, str]]:
    """(name, sha256) of each line of a SHA256SUMS, none when it is not there. Raises Refused for any other line."""
    path = folder / list_name
    if path.is_symlink() or not path.is_file():
        return []
    found, problems = [], []
    for number, line in enumerate(path.read_bytes().decode(errors="replace").splitlines(), start=1):
        match = LINE.fullmatch(line)
        if match and is_plain(match[2]):
            found.append((match[2], match[1]))
        else:
            fact = "the line is not a valid checksum entry for a file in this folder"
            hint = f"restore {list_name} or remove the folder, then render again"
            problems.append(Problem(fact, f"{path}:{number}", hint=hint, code="invalid-checksum-line"))
    if problems:
        raise Refused(*problems)
    return found


def is_plain(name: str) -> bool:
    """A path that stays in the folder and that sha256sum writes as it is."""
    return not {"", ".", ".."} & {*name.split("/")} and not re.search(r"[\\\x00-\x1f]", name)


def _known(folder: Path) -> dict[str, set[str]]:
    """Name to the hashes we ever gave it: by the list, and by one of a run that was cut off."""
    known: dict[str, set[str]] = {}
    for list_name in (SUMS, NEXT):
        for name, digest in sums_of(folder, list_name):
            known.setdefault(name, set()).add(digest)
    return known


def _not_ours(folder: Path, files: dict[str, str]) -> list[Problem]:
    fact = "is not a valid file name in a change folder"
    bad = [Problem(f"{name!r} {fact}", str(folder), code="unsafe-file-name") for name in files if not is_plain(name)]
    if folder.is_symlink():
        hint = "give the real folder with -o"
        return [*bad, Problem("the change folder is a symbolic link", str(folder), hint=hint, code="output-is-link")]
    if folder.exists() and not folder.is_dir():
        return [
            *bad,
            Problem("the output path is not a folder", str(folder), hint=OTHER_FOLDER, code="output-not-a-folder"),
        ]
    ours = (folder / SUMS).is_file() or (folder / NEXT).is_file()
    if ours or not folder.exists() or {p.name for p in folder.iterdir()} <= {_beside(NEXT)}:
        return bad
    fact = "the folder contains files but no SHA256SUMS, so this tool did not render it"
    hint = "remove this folder or choose another one with -o; nothing was written"
    return [*bad, Problem(fact, str(folder), hint=hint, code="output-not-empty")]


def _begun(folder: Path, digest: str) -> list[Problem]:
    """evidence/DIGEST/ says which plan was begun; evidence without one is that of the plan that lies here."""
    evidence, change = folder / "evidence", folder / "change.json"
    if not evidence.exists() or not any(evidence.iterdir()):
        return []
    here = digest_of(change.read_bytes()) if change.is_file() else "unknown"
    plans = sorted(p.name for p in evidence.iterdir() if re.fullmatch("[0-9a-f]{12}", p.name)) or [here]
    before = next((plan for plan in plans if plan != digest), None)
    if before is None:
        return []
    fact = f"the change was already started: evidence/ belongs to plan {before}, but this is plan {digest}"
    hint = "set a new change ID in the mapping and choose another folder with -o"
    return [Problem(fact, str(folder), hint=hint, code="change-already-started")]


def _in_the_way(folder: Path, files: dict[str, str], known: dict[str, set[str]]) -> list[Problem]:
    problems = []
    for name in sorted({*files, *known} - {SUMS}):
        if not is_plain(name):
            continue
        path = folder / name
        link = next((p for p in _from_top(folder, name) if p.is_symlink()), None)
        if link is not None:
            fact = "a symbolic link is in the way of a rendered file"
            problems.append(Problem(fact, str(link), hint="remove the link", code="link-in-the-way"))
        elif path.is_dir():
            fact = "a folder is in the way of a rendered file"
            problems.append(Problem(fact, str(path), hint="remove the folder", code="folder-in-the-way"))
        elif path.exists() and not _may_go(path, files.get(name), known.get(name, set())):
            if name in known:
                fact, code = f"{name} was edited after it was rendered", "rendered-file-edited"
            else:
                fact, code = f"{name} already exists and was not rendered by this tool", "file-in-the-way"
            hint = "move this file out of the folder and render again; nothing was written"
            problems.append(Problem(fact, str(path), hint=hint, code=code))
    return problems


def _may_go(path: Path, text: str | None, known: set[str]) -> bool:
    content = path.read_bytes()
    return sha256(content) in known or (text is not None and content == text.encode())


def _from_top(folder: Path, name: str) -> Iterable[Path]:
    parts = PurePosixPath(name).parts
    return (folder.joinpath(*parts[:n]) for n in range(1, len(parts) + 1))


def _replace(folder: Path, files: dict[str, str], known: dict[str, set[str]]) -> Written:
    folder.mkdir(parents=True, exist_ok=True)
    before = {name: (folder / name).read_bytes() for name in {*files, *known} if (folder / name).is_file()}
    content = {name: text.encode() for name, text in files.items()}
    changed = {name for name in content if before.get(name) != content[name]}
    removed = before.keys() - content.keys()
    if changed or removed:
        _put(folder / NEXT, _what_may_lie_here(folder, content))
    for name in sorted(changed - {SUMS}):
        _put(folder / name, content[name])
    for name in sorted(known.keys() - content.keys()):
        (folder / name).unlink(missing_ok=True)
    if SUMS in changed:
        _put(folder / SUMS, content[SUMS])
    (folder / NEXT).unlink(missing_ok=True)
    for name in {NEXT, *known, *content}:
        (folder / name).with_name(_beside(name)).unlink(missing_ok=True)
        _drop_empty(folder, folder / name)
    for name in content.keys() - changed:
        (folder / name).chmod(mode_of(name))
    added = content.keys() - before.keys()
    groups = (added, changed - added, removed, content.keys() - changed)
    return Written(*(tuple(sorted(group)) for group in groups))


def _what_may_lie_here(folder: Path, content: dict[str, bytes]) -> bytes:
    """Until the last rename: what a run that was cut off may have left, then what this one writes."""
    lines = [*sums_of(folder, NEXT), *((name, sha256(content[name])) for name in sorted(content))]
    return "".join(f"{digest}  {name}\n" for name, digest in lines).encode()


def _put(path: Path, content: bytes) -> None:
    """Beside it under a dot name, then renamed: nobody ever sees half a file, and a link is replaced, not followed."""
    path.parent.mkdir(parents=True, exist_ok=True)
    beside = path.with_name(_beside(path.name))
    beside.unlink(missing_ok=True)
    with open(beside, "xb") as file:
        file.write(content)
    beside.chmod(mode_of(path.name))
    os.replace(beside, path)


def _beside(name: str) -> str:
    return f".{PurePosixPath(name).name}.new"


def mode_of(name: str) -> int:
    """Scripts can be run, everything can be read."""
    return 0o755 if name.endswith(".sh") else 0o644


def _drop_empty(folder: Path, path: Path) -> None:
    for parent in path.parents:
        if parent == folder or not parent.is_dir() or any(parent.iterdir()):
            return
        parent.rmdir()
