"""Checks that a change folder is consistent, and that it is what its change.json renders to."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from etcd_renumber import __version__
from etcd_renumber.artifacts.earlier_releases import Release, release_of, render_with
from etcd_renumber.artifacts.files import CHANGE_JSON, SHA256SUMS
from etcd_renumber.artifacts.integrity import (
    HOST_FOLDER,
    check_checksums,
    folder_error,
    prefix_places,
    read_rendered_files,
    require_change_folder,
)
from etcd_renumber.artifacts.lint import LIBRARY_CHECKSUM, LIBRARY_FILE, blank_values, lint, note_missing_shellcheck
from etcd_renumber.artifacts.manifest_review import (
    check_api_server_manifests,
    check_member_manifests,
    note_bootstrap_members,
)
from etcd_renumber.assets import templates_sha256
from etcd_renumber.model.checksums import digest_of
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.change_json import read_change, refuse_unusable_plan, servers_in
from etcd_renumber.planning.plan import from_json
from etcd_renumber.render.change_folder import render
from etcd_renumber.render.library import library_checksum, release_checksum

# The code of the note that the folder comes from an unknown build, and could not be compared with its plan.
OTHER_RELEASE = "other-release"
SEVERITY_ORDER = ("error", "warning", "note")
# Keys of the mapping whose hosts share one folder of the same name.
SHARED_FOLDERS = ("workers", "apiservers")
# The digest in a script: "this_change prod CHG-1 DIGEST" in runbook.sh, "readonly DIGEST=DIGEST" in a values block.
SCRIPT_DIGEST = re.compile(r"^(?:readonly (?:\S+ )*DIGEST=|this_change \S+ \S+ )(\S*)$", re.MULTILINE)


def review(folder: Path) -> list[Problem]:
    """Return the errors, warnings and notes of a change folder, in that order. A note is not a fault.

    Changes nothing, and reads nothing outside the folder. Raises Refused if this is not a change folder.
    """
    require_change_folder(folder)
    files, problems = read_rendered_files(folder)
    problems += check_checksums(files)
    change, change_problems = read_change(files.get(CHANGE_JSON, ""), CHANGE_JSON)
    earlier = release_of(change) if change and not _is_of_this_release(change) else None
    # An earlier release has linted its own scripts, and they are compared with its output below.
    problems += _check_values(files) if earlier else lint(files) + note_missing_shellcheck()
    problems += change_problems
    if change is not None:
        problems += _check_digests(files)
        problems += _check_host_folders(files, change)
        problems += check_member_manifests(files, change)
        problems += check_api_server_manifests(files, change)
        if earlier:
            problems += _compare_with_release(files, earlier)
        elif _is_of_this_release(change):
            problems += _compare_with_rendering(files)
        else:
            problems.append(_unknown_build_note(change))
        problems += _check_library(files, change)
        problems += note_bootstrap_members(files, change)
    problems.sort(key=lambda problem: SEVERITY_ORDER.index(problem.severity))
    return prefix_places(folder, problems)


def _check_values(files: dict[str, str]) -> list[Problem]:
    """Check that every value in a script is one literal word."""
    problems: list[Problem] = []
    for name, text in files.items():
        if name.endswith(".sh"):
            _, unsafe_values = blank_values(text, name)
            problems += unsafe_values
    return problems


def _check_digests(files: dict[str, str]) -> Iterator[Problem]:
    """Check that run.sh and every runbook belong to this change.json."""
    digest = digest_of(files[CHANGE_JSON])
    for name in (*_runbooks(files), "run.sh"):
        script_digests = SCRIPT_DIGEST.findall(files.get(name, ""))
        if script_digests != [digest]:
            actual = " and ".join(script_digests) or "missing"
            fact = f"the digest in this script is {actual}, but change.json has {digest}"
            yield folder_error("digest-mismatch", fact, name)


def _runbooks(files: dict[str, str]) -> list[str]:
    return [name for name in files if re.fullmatch(rf"{HOST_FOLDER}runbook\.sh", name)]


def _check_host_folders(files: dict[str, str], change: dict[str, Any]) -> Iterator[Problem]:
    """Check that the members, the workers and the API servers have complete folders, and that no other exists."""
    expected = [f"hosts/{server['name']}/" for server in servers_in(change)]
    expected += [f"{key}/" for key in SHARED_FOLDERS if change["mapping"].get(key)]
    for prefix in expected:
        for name in (prefix + "runbook.sh", prefix + SHA256SUMS):
            if name not in files:
                yield folder_error("host-file-missing", "this file is missing", name)
        if prefix + SHA256SUMS in files:
            yield from check_checksums(files, prefix)
    present = {match[0] for name in files if (match := re.match(HOST_FOLDER, name))}
    for prefix in sorted(present - set(expected)):
        yield folder_error("unexpected-host-folder", "the mapping has no host for this folder", prefix)


def _is_of_this_release(change: dict[str, Any]) -> bool:
    tool = change["tool"]
    return (tool.get("version"), tool.get("templates_sha256")) == (__version__, templates_sha256())


def _unknown_build_note(change: dict[str, Any]) -> Problem:
    version = change["tool"].get("version")
    fact = (
        f"this folder was rendered by an unknown build (version {version}), so its scripts and RUNBOOK.md were NOT "
        "compared with the plan; an edit is not detected if SHA256SUMS was updated too"
    )
    hint = "to compare them, run `review` of the build that rendered the folder"
    return Problem(fact, CHANGE_JSON, hint=hint, severity="note", code=OTHER_RELEASE)


def _compare_with_rendering(files: dict[str, str]) -> list[Problem]:
    """Render change.json again, and report each file that differs."""
    try:
        change = from_json(files[CHANGE_JSON], CHANGE_JSON)
        with refuse_unusable_plan(CHANGE_JSON):
            rendered = render(change)
    except Refused as refused:
        return list(refused.problems)
    return _differences(files, rendered)


def _compare_with_release(files: dict[str, str], release: Release) -> list[Problem]:
    """Let an earlier release render change.json again. Report each file that differs, or a note if none does."""
    try:
        rendered = render_with(release, files[CHANGE_JSON])
    except Refused as refused:
        return list(refused.problems)
    fact = f"this folder was rendered by release {release.version}, and every file is what that release renders"
    hint = "its scripts lack the fixes of later releases; if the change has not begun, consider rendering it again"
    return _differences(files, rendered) or [
        Problem(fact, CHANGE_JSON, hint=hint, severity="note", code="earlier-release")
    ]


def _differences(files: dict[str, str], rendered: dict[str, str]) -> list[Problem]:
    fact = "this file differs from what change.json renders to"
    return [
        folder_error("differs-from-plan", fact, name) for name in sorted(rendered) if files.get(name) != rendered[name]
    ]


def _check_library(files: dict[str, str], change: dict[str, Any]) -> list[Problem]:
    """Report whether every lib/ is that of this release. Folders of release 0.3.0 and earlier have none."""
    libraries: dict[str, dict[str, str]] = {name.removesuffix("runbook.sh"): {} for name in _runbooks(files)}
    for name, text in files.items():
        if match := LIBRARY_FILE.fullmatch(name):
            libraries.setdefault(match[1], {})[name.removeprefix(match[1])] = text
    required = {prefix: LIBRARY_CHECKSUM.findall(files.get(f"{prefix}runbook.sh", "")) for prefix in libraries}
    if not any(libraries.values()) and not any(required.values()):
        return []
    # The first runbook of another release determines which library all hosts must have.
    expected = release_checksum()
    if not _is_of_this_release(change):
        expected = next((checksums[0] for checksums in required.values() if checksums), expected)
    fact = f"lib/ is not the library with the checksum {expected}, or runbook.sh expects another one"
    problems = [
        folder_error("library-changed", fact, f"{prefix}lib")
        for prefix, library in libraries.items()
        if library_checksum(library) != expected or required[prefix] != [expected]
    ]
    if problems:
        return problems
    if expected == release_checksum():
        fact = f"lib/ is the unmodified library of this release, {__version__} (checksum {expected})"
        return [Problem(fact, severity="note", code="library-of-this-release")]
    fact = f"lib/ is the same for all hosts, but is not the library of this release (checksum {expected})"
    return [Problem(fact, severity="note", code="library-of-other-release")]
