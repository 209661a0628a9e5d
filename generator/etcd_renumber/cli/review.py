"""`etcd-renumber review`: checks that change folders are consistent and unmodified."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.artifacts.bundle import open_folder_or_bundle
from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from etcd_renumber.artifacts.review import OTHER_RELEASE, review
from etcd_renumber.cli.json_output import print_cluster_json, print_refusal_as_json, print_results_json
from etcd_renumber.cli.many_clusters import ClusterResult, create_results, print_problem_table, run_for_each_cluster
from etcd_renumber.cli.options import JobsOption, JsonOption
from etcd_renumber.cli.terminal import print_problems, print_text
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.run import Run
from etcd_renumber.reports.run_report import rehearsal_verdict

REHEARSAL_FAILED = "rehearsal-failed"


def review_command(
    folders: Annotated[
        list[Path],
        typer.Argument(metavar="FOLDER", help="Change folders, such as out/prod, or their .tar.gz from `bundle`."),
    ],
    as_json: JsonOption = False,
    jobs: JobsOption = None,
) -> None:
    """Check that a change folder is consistent and unmodified.

    Compares the checksums, scripts and manifests with the plan. Exits with status 1 if it finds an error or a warning.
    """
    if len(folders) > 1:
        _review_many_clusters(folders, jobs, as_json)
        return
    folder = folders[0]
    with print_refusal_as_json(as_json):
        problems = _find_problems(folder)
    has_passed = _has_only_notes(problems)
    if as_json:
        print_cluster_json(problems)
    else:
        print_problems(problems)
        if has_passed:
            print_text(f"{folder}: {_format_success(problems)}")
    if not has_passed:
        raise typer.Exit(1)


def _review_many_clusters(paths: Sequence[Path], jobs: int | None, as_json: bool) -> None:
    """Print the problems of all folders. Exit with status 1 if any folder has an error or a warning."""
    results = run_for_each_cluster(_review_cluster, create_results(paths), jobs, "review")
    passed = [result for result in results if _has_only_notes(result.problems)]
    if as_json:
        print_results_json(results)
    else:
        print_problem_table(results)
        notes = [note for result in passed for note in result.problems]
        print_text(f"{len(passed)} of {len(results)} folders: {_format_success(notes)}")
    raise typer.Exit(0 if len(passed) == len(results) else 1)


def _review_cluster(result: ClusterResult) -> ClusterResult:
    return replace(result, problems=tuple(_find_problems(result.path)))


def _find_problems(path: Path) -> list[Problem]:
    """Return the problems of a change folder or a bundle, and a note on whether it was rehearsed."""
    with open_folder_or_bundle(path) as source:
        rehearsal_status = check_rehearsal(last_rehearsal(source.folder), source.folder)
        return source.report([*review(source.folder), rehearsal_status])


def _has_only_notes(problems: Sequence[Problem]) -> bool:
    return all(problem.severity == "note" for problem in problems)


def _format_success(notes: Sequence[Problem]) -> str:
    """Return what a review without errors has established."""
    if any(note.code == OTHER_RELEASE for note in notes):
        return "checksums and manifests match the plan; scripts of another release were NOT compared"
    return "checksums, scripts and manifests match the plan"


def check_rehearsal(run: Run | None, folder: Path) -> Problem:
    """Return a note on whether the present files of a folder were rehearsed, or a warning if that rehearsal failed."""
    hint = f"run etcd-renumber rehearse {folder}"
    if run is None:
        message = "this change has not been rehearsed"
        return Problem(message, str(folder), hint=hint, severity="note", code="not-rehearsed")
    if run.folder_sha256 != sha256((folder / SHA256SUMS).read_bytes()):
        message = f"the files have changed since the rehearsal at {run.began}"
        return Problem(message, str(folder), hint=hint, severity="note", code="rehearsal-outdated")

    if run.control_plane and not run.control_plane.own_bytes:
        subject = "this mapping was rendered again for a lab cluster with another version or other flags, and rehearsed"
        code = "rehearsal-passed-with-other-files"
    else:
        subject = "exactly these files were rehearsed"
        code = "rehearsal-passed"
    options = f" ({' '.join(run.options)})" if run.options else ""
    message = f"{subject} at {run.began}{options}: {rehearsal_verdict(run)}"
    report_path = str(folder / "rehearsal" / "REPORT.md")
    if not run.passed:
        return Problem(message, report_path, severity="warning", code=REHEARSAL_FAILED)
    return Problem(message, report_path, severity="note", code=code)
