"""`etcd-renumber render`: writes the change folder of one cluster or of many."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.artifacts.drafts import drafts_folder, install_draft, write_draft
from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.artifacts.folder_writer import WriteSummary, check_voided_signatures, write_folder
from etcd_renumber.artifacts.lint import lint, note_missing_shellcheck
from etcd_renumber.cli.many_clusters import (
    ClusterResult,
    create_results,
    print_problem_table,
    reject_duplicate_names,
    run_for_each_cluster,
)
from etcd_renumber.cli.options import JobsOption, MappingsArgument, MethodOption
from etcd_renumber.cli.terminal import print_problems, print_text, show_status
from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.render.change_folder import render

LINT_STATUS = "running ShellCheck on the scripts (the first run takes a few seconds)"
# The scripts that have passed the linters in this process, and need not be linted again.
_clean_scripts: set[str] = set()


def render_command(
    mappings: MappingsArgument,
    out: Annotated[
        Path,
        typer.Option("-o", "--out", metavar="DIR", help="The output folder. The change folder is DIR/CLUSTER."),
    ] = Path("out"),
    method: MethodOption = None,
    jobs: JobsOption = None,
) -> None:
    """Write the change folder: plan, runbooks and new manifests.

    Checks every script with ShellCheck first. With several clusters, writes either all of them or none.
    """
    print_problems(note_missing_shellcheck())
    if len(mappings) > 1:
        _render_many_clusters(mappings, out, method, jobs)
        return
    change, warnings = load_validated_change(mappings[0], method)
    print_problems(warnings)
    folder = out / change.cluster.mapping.cluster
    with show_status(LINT_STATUS):
        files = _render_and_lint(change)
    signature_warnings = check_voided_signatures(folder, files[SHA256SUMS].encode())
    written = write_folder(folder, files, change.digest)
    print_problems([*signature_warnings, *_check_request(change, mappings[0])])
    print_text(f"{folder}: {_format_file_counts(written)}; plan {change.digest}")
    print_text(f"next: etcd-renumber review {folder}, then read {folder}/RUNBOOK.md")


def _check_request(change: Change, path: Path) -> list[Problem]:
    """Return a warning if the first sheet of RUNBOOK.md lacks a text that only the requester can give."""
    missing = change.cluster.mapping.missing_request_keys()
    if not missing:
        return []
    fact = f"RUNBOOK.md is marked as a draft, because the mapping lacks {', '.join(missing)}"
    hint = "if the change needs an approval, add these keys and render again. The scripts work without them"
    return [Problem(fact, str(path), hint=hint, severity="warning", code="page-is-draft")]


def _render_and_lint(change: Change) -> dict[str, str]:
    """Return the files of a change folder. Raises Refused if a script does not pass the linters."""
    files = render(change)
    if problems := lint(files, _clean_scripts):
        raise Refused(*problems)
    return files


def _format_file_counts(written: WriteSummary) -> str:
    """Return how many files are new, changed, removed and unchanged."""
    files_by_state = {
        "new": written.added,
        "changed": written.changed,
        "removed": written.removed,
        "unchanged": written.same,
    }
    return ", ".join(f"{len(names)} {state}" for state, names in files_by_state.items() if names) or "nothing"


def _render_many_clusters(paths: Sequence[Path], out: Path, method: str | None, jobs: int | None) -> None:
    """Write a draft of each change folder, and then move all drafts into place.

    If any draft fails, no change folder is modified, because `out/*` must not be a mix of old and new plans.
    """
    with drafts_folder(out) as drafts:
        task = partial(_draft_cluster, method, drafts, out)
        results = run_for_each_cluster(task, create_results(paths), jobs, "render", LINT_STATUS)
        results = reject_duplicate_names(results)
        if failed_count := sum(result.has_errors for result in results):
            print_problem_table(results)
            print_text(f"nothing was written: errors in {failed_count} of {len(results)} clusters")
            raise typer.Exit(2)
        results = run_for_each_cluster(partial(_install_cluster, drafts, out), results, jobs, "write")

    print_problem_table(results)
    counts = Counter("not written" if result.has_errors else result.summary for result in results)
    summary = ", ".join(f"{count} {state}" for state, count in counts.items())
    print_text(f"{out}: {len(results)} change folders: {summary}")
    if any(result.has_errors for result in results):
        raise typer.Exit(2)
    print_text(f"next: etcd-renumber review {out}/*, then etcd-renumber export ansible {out}/*")


def _draft_cluster(method: str | None, drafts: Path, out: Path, result: ClusterResult) -> ClusterResult:
    """Write the draft of one cluster's change folder."""
    change, warnings = load_validated_change(result.path, method)
    warnings += _check_request(change, result.path)
    result = result.with_change(change, warnings)
    try:
        write_draft(drafts / str(result.number), out / result.cluster, _render_and_lint(change), change.digest)
    except Refused as refused:
        return replace(result, problems=(*refused.problems, *warnings))
    return result


def _install_cluster(drafts: Path, out: Path, result: ClusterResult) -> ClusterResult:
    """Move the draft of one cluster's change folder into place."""
    draft = drafts / str(result.number)
    folder = out / result.cluster
    signature_warnings = check_voided_signatures(folder, (draft / SHA256SUMS).read_bytes())
    state = install_draft(draft, folder, result.digest)
    return replace(result, summary=state, problems=(*result.problems, *signature_warnings))
