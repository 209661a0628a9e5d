"""Writes a change folder.

Files of an earlier rendering are replaced one by one. A file that a person added or edited is never lost.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from etcd_renumber.artifacts.files import (
    CHANGE_JSON,
    SHA256SUMS,
    is_safe_path,
    mode_of,
    read_checksums,
    temporary_path_of,
    write_atomically,
)
from etcd_renumber.model.checksums import digest_of, sha256
from etcd_renumber.model.problem import Problem, Refused, refuse_os_errors

# This checksum list is written before the first file, and removed after SHA256SUMS has been replaced.
# If rendering is killed in between, the two lists together let the next run recognise every file as rendered.
PENDING_CHECKSUMS = ".SHA256SUMS.next"
CHOOSE_ANOTHER_FOLDER = "choose another folder with -o; nothing was written"
# The digest of a plan: 3f9a1c07be42
PLAN_DIGEST = re.compile(r"[0-9a-f]{12}")


@dataclass(frozen=True)
class WriteSummary:
    """What `write_folder` did with each file. The paths are relative to the folder, and sorted."""

    added: tuple[str, ...]
    changed: tuple[str, ...]
    removed: tuple[str, ...]
    same: tuple[str, ...]


def write_folder(folder: Path, files: dict[str, str], digest: str) -> WriteSummary:
    """Write the rendered files of the plan `digest` into a folder.

    `files` maps relative paths to their text, and includes SHA256SUMS. Only files that were rendered earlier and not
    edited since are replaced or removed.

    Raises Refused before the first change if any file is in the way, if this tool did not render the folder, or if
    another plan was started from it.
    """
    with refuse_os_errors(folder, "fix the cause and render again; no partly written file was left behind"):
        return _replace_files(folder, files, check_writable(folder, files, digest))


def check_writable(folder: Path, files: dict[str, str], digest: str) -> dict[str, set[str]]:
    """Raise Refused with every reason why the folder must not be written.

    Return the checksums with which its present files were rendered, by path.
    """
    rendered = _rendered_checksums(folder)
    problems = [*_check_file_names(folder, files), *_check_output_folder(folder)]
    is_change_folder = CHANGE_JSON in rendered
    if rendered and is_change_folder != (CHANGE_JSON in files):
        fact = f"the output folder {'is' if is_change_folder else 'is not'} a change folder"
        problems.append(Problem(fact, str(folder), hint=CHOOSE_ANOTHER_FOLDER, code="output-wrong-kind"))
    elif folder.is_dir():
        problems += _check_not_started(folder, digest)
        problems += _check_existing_files(folder, files, rendered)
    if problems:
        raise Refused(*problems)
    return rendered


def check_voided_signatures(folder: Path, new_checksums: bytes) -> list[Problem]:
    """Return a warning if the folder is signed, and its SHA256SUMS is about to be replaced with another one."""
    with refuse_os_errors(folder):
        signers = sorted(path.stem for path in (folder / "signatures").glob("*.sig"))
        if not signers or ((folder / SHA256SUMS).is_file() and (folder / SHA256SUMS).read_bytes() == new_checksums):
            return []
    fact = f"the files have changed, so signatures of the previous files are no longer valid: {', '.join(signers)}"
    hint = "each signer must review and sign the folder again. Remove the signature of anyone who will not"
    return [Problem(fact, str(folder / "signatures"), hint=hint, severity="warning", code="signatures-voided")]


def _rendered_checksums(folder: Path) -> dict[str, set[str]]:
    """Return the checksums of each rendered file, from SHA256SUMS and from the list of an interrupted run."""
    checksums: dict[str, set[str]] = {}
    for list_name in (SHA256SUMS, PENDING_CHECKSUMS):
        for name, checksum in read_checksums(folder, list_name):
            checksums.setdefault(name, set()).add(checksum)
    return checksums


def _check_file_names(folder: Path, files: dict[str, str]) -> list[Problem]:
    return [
        Problem(f"{name!r} is not a valid file name in a change folder", str(folder), code="unsafe-file-name")
        for name in files
        if not is_safe_path(name)
    ]


def _check_output_folder(folder: Path) -> list[Problem]:
    """Check that the folder is missing, empty, or was rendered by this tool."""
    if folder.is_symlink():
        hint = "give the real folder with -o"
        return [Problem("the change folder is a symbolic link", str(folder), hint=hint, code="output-is-link")]
    if not folder.exists():
        return []
    if not folder.is_dir():
        return [
            Problem(
                "the output path is not a folder", str(folder), hint=CHOOSE_ANOTHER_FOLDER, code="output-not-a-folder"
            )
        ]
    if (folder / SHA256SUMS).is_file() or (folder / PENDING_CHECKSUMS).is_file():
        return []
    # A run that was killed during its very first write leaves only this temporary file.
    if set(folder.iterdir()) <= {temporary_path_of(folder / PENDING_CHECKSUMS)}:
        return []
    fact = "the folder contains files but no SHA256SUMS, so this tool did not render it"
    hint = "remove this folder or choose another one with -o; nothing was written"
    return [Problem(fact, str(folder), hint=hint, code="output-not-empty")]


def _check_not_started(folder: Path, digest: str) -> list[Problem]:
    """Check that no other plan was started from this folder.

    evidence/DIGEST/ names the plan that was started. Evidence without such a folder belongs to the present change.json.
    """
    evidence = folder / "evidence"
    if not evidence.exists() or not any(evidence.iterdir()):
        return []
    change_json = folder / CHANGE_JSON
    present_plan = digest_of(change_json.read_bytes()) if change_json.is_file() else "unknown"
    started_plans = sorted(path.name for path in evidence.iterdir() if PLAN_DIGEST.fullmatch(path.name))
    other_plans = [plan for plan in started_plans or [present_plan] if plan != digest]
    if not other_plans:
        return []
    fact = f"the change was already started: evidence/ belongs to plan {other_plans[0]}, but this is plan {digest}"
    hint = "set a new change ID in the mapping and choose another folder with -o"
    return [Problem(fact, str(folder), hint=hint, code="change-already-started")]


def _check_existing_files(folder: Path, files: dict[str, str], rendered: dict[str, set[str]]) -> list[Problem]:
    """Check that every path which will be written or removed is free, or has an unedited rendered file."""
    problems = []
    for name in sorted({*files, *rendered} - {SHA256SUMS}):
        if not is_safe_path(name):
            continue
        path = folder / name
        link = _first_link(folder, name)
        if link is not None:
            fact = "a symbolic link is in the way of a rendered file"
            problems.append(Problem(fact, str(link), hint="remove the link", code="link-in-the-way"))
        elif path.is_dir():
            fact = "a folder is in the way of a rendered file"
            problems.append(Problem(fact, str(path), hint="remove the folder", code="folder-in-the-way"))
        elif path.exists() and not _is_replaceable(path, files.get(name), rendered.get(name, set())):
            if name in rendered:
                fact = f"{name} was edited after it was rendered"
                code = "rendered-file-edited"
            else:
                fact = f"{name} already exists and was not rendered by this tool"
                code = "file-in-the-way"
            hint = "move this file out of the folder and render again; nothing was written"
            problems.append(Problem(fact, str(path), hint=hint, code=code))
    return problems


def _is_replaceable(path: Path, new_text: str | None, rendered_checksums: set[str]) -> bool:
    """Return whether the file is as it was rendered, or already has its new content."""
    content = path.read_bytes()
    return sha256(content) in rendered_checksums or (new_text is not None and content == new_text.encode())


def _first_link(folder: Path, name: str) -> Path | None:
    """Return the first symbolic link on the way from the folder to this file, if there is one."""
    path = folder
    for part in PurePosixPath(name).parts:
        path = path / part
        if path.is_symlink():
            return path
    return None


def _replace_files(folder: Path, files: dict[str, str], rendered: dict[str, set[str]]) -> WriteSummary:
    """Replace the files in an order that lets the next run continue after an interruption. SHA256SUMS comes last."""
    folder.mkdir(parents=True, exist_ok=True)
    old_content = {name: (folder / name).read_bytes() for name in {*files, *rendered} if (folder / name).is_file()}
    new_content = {name: text.encode() for name, text in files.items()}
    changed = {name for name in new_content if old_content.get(name) != new_content[name]}
    removed = old_content.keys() - new_content.keys()
    if changed or removed:
        write_atomically(folder / PENDING_CHECKSUMS, _pending_checksums(folder, new_content))
    for name in sorted(changed - {SHA256SUMS}):
        write_atomically(folder / name, new_content[name])
    for name in sorted(rendered.keys() - new_content.keys()):
        (folder / name).unlink(missing_ok=True)
    if SHA256SUMS in changed:
        write_atomically(folder / SHA256SUMS, new_content[SHA256SUMS])
    (folder / PENDING_CHECKSUMS).unlink(missing_ok=True)
    for name in {PENDING_CHECKSUMS, *rendered, *new_content}:
        temporary_path_of(folder / name).unlink(missing_ok=True)
        _remove_empty_parents(folder, folder / name)
    unchanged = new_content.keys() - changed
    for name in unchanged:
        (folder / name).chmod(mode_of(name))
    added = new_content.keys() - old_content.keys()
    return WriteSummary(
        added=tuple(sorted(added)),
        changed=tuple(sorted(changed - added)),
        removed=tuple(sorted(removed)),
        same=tuple(sorted(unchanged)),
    )


def _pending_checksums(folder: Path, content: dict[str, bytes]) -> bytes:
    """Return a checksum list of the files that an interrupted run may have left, and of those that this run writes."""
    checksums = read_checksums(folder, PENDING_CHECKSUMS)
    checksums += [(name, sha256(content[name])) for name in sorted(content)]
    return "".join(f"{checksum}  {name}\n" for name, checksum in checksums).encode()


def _remove_empty_parents(folder: Path, path: Path) -> None:
    for parent in path.parents:
        if parent == folder or not parent.is_dir() or any(parent.iterdir()):
            return
        parent.rmdir()
