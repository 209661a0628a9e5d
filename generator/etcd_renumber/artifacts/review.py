"""Checks that a change folder is consistent, and that it is what its change.json renders to."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from etcd_renumber import __version__
from etcd_renumber.artifacts.api_manifests import api_manifests
from etcd_renumber.artifacts.earlier_releases import Release, release_of, render_with
from etcd_renumber.artifacts.founders import founders
from etcd_renumber.artifacts.lint import LIBRARY_CHECKSUM, LIBRARY_FILE, blanked, lint
from etcd_renumber.artifacts.write import SUMS
from etcd_renumber.assets import templates_sha256
from etcd_renumber.manifests.renumber import prove, with_new_addresses
from etcd_renumber.manifests.unit import prove_unit
from etcd_renumber.manifests.unit_exchange import with_new_addresses_in_unit
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.checksums import digest_of, sha256
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.change_json import moves_of, read_change
from etcd_renumber.planning.plan import from_json
from etcd_renumber.render.change_folder import render
from etcd_renumber.render.library import library_checksum, release_checksum

CHANGE = "change.json"
NOT_RENDERED = ("evidence", "rehearsal", "signatures")
SHARED_FOLDERS = ("workers", "apiservers")
# A folder that is copied to hosts: hosts/master1/, workers/ or apiservers/
HOST_FOLDER = r"(?:hosts/[^/]+|workers|apiservers)/"
# The digest in a script: "this_change prod CHG-1 DIGEST" in runbook.sh, "readonly DIGEST=DIGEST" in a values block.
DIGEST = re.compile(r"^(?:readonly (?:\S+ )*DIGEST=|this_change \S+ \S+ )(\S*)$", re.MULTILINE)
RENDER_AGAIN = "do not use this folder; render it again"


def review(folder: Path) -> list[Problem]:
    """Return the errors, warnings and notes of a change folder, in that order. A note is not a fault.

    Changes nothing, and reads nothing outside the folder. Raises Refused if this is not a change folder.
    """
    must_be_a_change_folder(folder)
    files, problems = _read(folder)
    problems += _check_checksums(files)
    change, found = read_change(files.get(CHANGE, ""), CHANGE)
    earlier = release_of(change) if change and not _is_of_this_release(change) else None
    # An earlier release has linted its own scripts, and they are compared with its output below.
    problems += _check_values(files) if earlier else lint(files)
    problems += found
    if change is not None:
        problems += _check_digests(files)
        problems += _check_host_folders(files, change)
        problems += _check_manifests(files, change)
        problems += api_manifests(files, change)
        if earlier:
            problems += _compare_with_release(files, earlier)
        elif _is_of_this_release(change):
            problems += _compare_with_rendering(files)
        else:
            problems.append(_other_release(change))
        problems += _check_library(files, change)
        problems += founders(files, change)
    return _below(folder, sorted(problems, key=lambda p: ("error", "warning", "note").index(p.severity)))


def must_be_a_change_folder(folder: Path) -> None:
    """Raise Refused unless this is a change folder. The hint names a change folder above or below it, if there is one."""
    above = [p for p in folder.resolve().parents[:2] if (p / CHANGE).is_file()]
    if (folder / SUMS).is_file() and ((folder / CHANGE).exists() or not above):
        return
    near = [os.path.relpath(p) for p in above] or sorted(str(p.parent) for p in folder.glob(f"*/{CHANGE}"))
    hint = f"use the folder that contains RUNBOOK.md: {' or '.join(near) or 'out/CLUSTER, which `render` writes'}"
    raise Refused(Problem("this is not a change folder", str(folder), hint=hint, code="not-a-change-folder"))


def listed(folder: Path) -> list[Problem]:
    """Return the files that are altered, missing or unlisted, by the SHA256SUMS of the folder and of each host."""
    files, problems = _read(folder)
    problems += _check_checksums(files)
    for name in sorted(n for n in files if re.fullmatch(HOST_FOLDER + SUMS, n)):
        problems += _check_checksums(files, name.removesuffix(SUMS))
    return _below(folder, problems)


def _below(folder: Path, problems: list[Problem]) -> list[Problem]:
    """Prefix each place with the folder. A file that two SHA256SUMS list is reported once."""
    return [replace(p, place=str(folder / p.place)) for p in dict.fromkeys(problems)]


def _error(code: str, fact: str, place: str, hint: str = RENDER_AGAIN) -> Problem:
    return Problem(fact, place, hint=hint, code=code)


def _read(folder: Path) -> tuple[dict[str, str], list[Problem]]:
    """Return the text of every rendered file by its path in the folder. Links are not followed."""
    files: dict[str, str] = {}
    problems = []
    for path in sorted(folder.rglob("*")):
        name = path.relative_to(folder).as_posix()
        if name.split("/")[0] in NOT_RENDERED:
            continue
        if path.is_symlink():
            hint = "replace it with a regular file; a change folder must not contain links"
            problems.append(_error("symbolic-link", "this is a symbolic link", name, hint))
        elif path.is_file():
            try:
                files[name] = path.read_bytes().decode()
            except (OSError, UnicodeDecodeError):
                problems.append(_error("unreadable-file", "this file cannot be read as UTF-8 text", name))
    return files, problems


def _check_checksums(files: dict[str, str], top: str = "") -> Iterator[Problem]:
    """Compare the files below `top`, which is "" or a host's folder, with the SHA256SUMS there."""
    known = {top + SUMS}
    for line in files.get(top + SUMS, "").splitlines():
        checksum, _, name = line.partition("  ")
        path = top + name
        known.add(path)
        if path not in files:
            yield _error("listed-file-missing", "this file is listed in SHA256SUMS but does not exist", path)
        elif sha256(files[path].encode()) != checksum:
            yield _error("checksum-mismatch", "the checksum of this file differs from the one in SHA256SUMS", path)
    for path in files:
        if path.startswith(top) and path not in known:
            is_for_host = re.match(HOST_FOLDER, path)
            hint = "remove it; it would be copied to the host" if is_for_host else "remove it, or move it to evidence/"
            yield _error("unlisted-file", "this file is not listed in SHA256SUMS", path, hint)


def _check_values(files: dict[str, str]) -> list[Problem]:
    """Check that every value in a script is one literal word."""
    return [problem for name, text in files.items() if name.endswith(".sh") for problem in blanked(text, name)[1]]


def _check_digests(files: dict[str, str]) -> Iterator[Problem]:
    """Check that run.sh and every runbook belong to this change.json."""
    digest = digest_of(files[CHANGE])
    for name in (*_runbooks(files), "run.sh"):
        found = DIGEST.findall(files.get(name, ""))
        if found != [digest]:
            fact = f"the digest in this script is {' and '.join(found) or 'missing'}, but change.json has {digest}"
            yield _error("digest-mismatch", fact, name)


def _runbooks(files: dict[str, str]) -> list[str]:
    return [name for name in files if re.fullmatch(rf"{HOST_FOLDER}runbook\.sh", name)]


def _check_host_folders(files: dict[str, str], change: dict[str, Any]) -> Iterator[Problem]:
    """Check that there is a complete folder for each member, for the workers and for the API servers, and no other."""
    expected = [f"hosts/{member['name']}/" for member in change["members"]]
    expected += [f"{key}/" for key in SHARED_FOLDERS if change["mapping"].get(key)]
    for top in expected:
        for name in (top + "runbook.sh", top + SUMS):
            if name not in files:
                yield _error("host-file-missing", "this file is missing", name)
        if top + SUMS in files:
            yield from _check_checksums(files, top)
    present = {match[0] for name in files if (match := re.match(HOST_FOLDER, name))}
    for top in sorted(present - set(expected)):
        yield _error("unexpected-host-folder", "the mapping has no host for this folder", top)


def _check_manifests(files: dict[str, str], change: dict[str, Any]) -> Iterator[Problem]:
    """Check that the new manifests differ from the old ones only in their addresses, and that no old address remains."""
    known = set()
    all_moves = moves_of(change)
    for member in change["members"]:
        moves = {} if member["old"] == member["new"] else all_moves
        for file, entry in sorted(member["manifests"].items()):
            place = f"hosts/{member['name']}/manifests/{file}"
            known.add(place)
            old = entry["old"]
            new = files.get(place, old)
            if sha256(old.encode()) != entry["old_sha256"]:
                fact = f"old_sha256 is not the checksum of the stored {file} of {member['name']}"
                yield _error("old-manifest-checksum-mismatch", fact, CHANGE)
            if sha256(new.encode()) != entry["new_sha256"]:
                fact = "the checksum of this manifest differs from new_sha256 in change.json"
                yield _error("manifest-checksum-mismatch", fact, place)
            is_service = "path" in entry
            yield from (prove_unit if is_service else prove)(old, new, moves, place)
            kept = addresses_in((with_new_addresses_in_unit if is_service else with_new_addresses)(old, moves))
            for address, line in addresses_in(new):
                if address in moves and (address, line) not in kept:
                    fact = f"this manifest still contains the old address {address}"
                    yield _error("old-address-in-manifest", fact, f"{place}:{line}")
    for name in files:
        if re.match("hosts/[^/]+/manifests/", name) and name not in known:
            yield _error("unexpected-manifest", "this manifest is not in change.json", name)


def _is_of_this_release(change: dict[str, Any]) -> bool:
    tool = change["tool"]
    return (tool.get("version"), tool.get("templates_sha256")) == (__version__, templates_sha256())


def _other_release(change: dict[str, Any]) -> Problem:
    version = change["tool"].get("version")
    fact = (
        f"this folder was rendered by an unknown build (version {version}), so its scripts and RUNBOOK.md were NOT "
        "compared with the plan; an edit is not detected if SHA256SUMS was updated too"
    )
    hint = "to compare them, run `review` of the build that rendered the folder"
    return Problem(fact, CHANGE, hint=hint, severity="note", code="other-release")


def _compare_with_rendering(files: dict[str, str]) -> list[Problem]:
    """Render change.json again, and report each file that differs."""
    try:
        rendered = render(from_json(files[CHANGE]))
    except (KeyError, TypeError, ValueError, Refused) as error:
        return [_error("change-json-unusable", f"cannot render this change.json: {error!r}", CHANGE)]
    return _differences(files, rendered)


def _compare_with_release(files: dict[str, str], release: Release) -> list[Problem]:
    """Let an earlier release render change.json again. Report each file that differs, or a note if none does."""
    try:
        rendered = render_with(release, files[CHANGE])
    except Refused as refused:
        return list(refused.problems)
    fact = f"this folder was rendered by release {release.version}, and every file is what that release renders"
    hint = "its scripts lack the fixes of later releases; if the change has not begun, consider rendering it again"
    return _differences(files, rendered) or [Problem(fact, CHANGE, hint=hint, severity="note", code="earlier-release")]


def _differences(files: dict[str, str], rendered: dict[str, str]) -> list[Problem]:
    fact = "this file differs from what change.json renders to"
    return [_error("differs-from-plan", fact, name) for name in sorted(rendered) if files.get(name) != rendered[name]]


def _check_library(files: dict[str, str], change: dict[str, Any]) -> list[Problem]:
    """Report whether every lib/ is that of this release. Folders of release 0.3.0 and earlier have none."""
    libraries: dict[str, dict[str, str]] = {name.removesuffix("runbook.sh"): {} for name in _runbooks(files)}
    for name, text in files.items():
        if match := LIBRARY_FILE.fullmatch(name):
            libraries.setdefault(match[1], {})[name.removeprefix(match[1])] = text
    required = {top: LIBRARY_CHECKSUM.findall(files.get(f"{top}runbook.sh", "")) for top in libraries}
    if not any(libraries.values()) and not any(required.values()):
        return []
    # The first runbook of another release determines which library all hosts must have.
    expected = release_checksum()
    if not _is_of_this_release(change):
        expected = next((checksums[0] for checksums in required.values() if checksums), expected)
    fact = f"lib/ is not the library with the checksum {expected}, or runbook.sh expects another one"
    problems = [
        _error("library-changed", fact, f"{top}lib")
        for top, library in libraries.items()
        if library_checksum(library) != expected or required[top] != [expected]
    ]
    if problems:
        return problems
    if expected == release_checksum():
        fact = f"lib/ is the unmodified library of this release, {__version__} (checksum {expected})"
        return [Problem(fact, severity="note", code="library-of-this-release")]
    fact = f"lib/ is the same for all hosts, but is not the library of this release (checksum {expected})"
    return [Problem(fact, severity="note", code="library-of-other-release")]
