"""`etcd-renumber report`: writes the report of a change that has been run, or of all clusters in an export."""

from __future__ import annotations

from pathlib import Path

import typer

from etcd_renumber.artifacts.files import write_file
from etcd_renumber.artifacts.integrity import require_change_folder
from etcd_renumber.cli.options import FolderArgument
from etcd_renumber.cli.terminal import print_problems, print_text
from etcd_renumber.export.ansible import INVENTORY
from etcd_renumber.reports.change_report import change_verdict, render_change_report
from etcd_renumber.reports.fleet_report import write_fleet_report


def report_command(folder: FolderArgument) -> None:
    """Write the report of a change that has been run.

    Writes evidence/REPORT.md and REPORT.html, which compare the change with its rehearsal. Exits with status 1 if
    evidence is missing or contradictory.

    For a folder from `export`, writes one page for all clusters, and exits with status 1 until all of them are done.
    """
    is_export = (folder / INVENTORY).is_file() and (folder / "changes").is_dir()
    if is_export:
        _report_on_export(folder)
    else:
        _report_on_change(folder)


def _report_on_export(folder: Path) -> None:
    counts = write_fleet_report(folder)
    summary = "; ".join(f"{count} {state}" for state, count in counts.items())
    print_text(f"{folder / 'REPORT.html'}: {summary}")
    if set(counts) != {"done"}:
        raise typer.Exit(1)


def _report_on_change(folder: Path) -> None:
    require_change_folder(folder)
    files, problems = render_change_report(folder)
    for name, text in files.items():
        write_file(folder / "evidence" / name, text.encode())
    print_problems(problems)
    print_text(f"{folder}/evidence/REPORT.md: {change_verdict(problems)}")
    if any(problem.severity != "note" for problem in problems):
        raise typer.Exit(1)
