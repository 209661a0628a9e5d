"""Writes REPORT.html of a fleet: one row for each cluster, from the exported archives and the fetched evidence."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from pathlib import Path

from etcd_renumber.artifacts.bundle import read_archive
from etcd_renumber.artifacts.files import read_checksums, write_file
from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from etcd_renumber.model.checksums import digest_of
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.change_json import read_change
from etcd_renumber.render.environment import environment
from etcd_renumber.reports.change_report import audit_change, render_change_pages
from etcd_renumber.reports.evidence.journal import read_untrusted_text
from etcd_renumber.reports.evidence.playbook_log import read_playbook_log
from etcd_renumber.reports.evidence.reader import folder_sha256

# Clusters that need attention come first.
STATES = ("unreadable", "stopped", "done, with findings", "in progress", "not started", "done")


@dataclass(frozen=True)
class ClusterRow:
    """One cluster. Of its `phases` steps that run a phase, `done` have succeeded.

    `gap` is the longest time without a write in the rehearsal of the same files. It is not measured in the real change.
    """

    cluster: str
    state: str
    change: str = ""
    method: str = ""
    done: int = 0
    phases: int = 0
    began: str = ""
    seconds: float | None = None
    longest: float | None = None
    gap: float | None = None
    findings: tuple[str, ...] = ()


def write_fleet_report(fleet: Path) -> Counter[str]:
    """Write REPORT.html, and each change folder with its evidence to reports/CLUSTER/.

    Return the number of clusters in each state.
    """
    rows = []
    for name in (Path(file).stem for file, _ in read_checksums(fleet) if file.startswith("changes/")):
        try:
            rows.append(_build_row(fleet, name))
        except Refused as refused:
            rows.append(ClusterRow(name, "unreadable", findings=tuple(map(_finding, refused.problems))))
    rows.sort(key=lambda row: STATES.index(row.state))
    counts = Counter(row.state for row in rows)
    page = environment(html=True).get_template("pages/REPORT.fleet.html.j2")
    write_file(fleet / "REPORT.html", page.render(rows=rows, counts=counts, states=STATES).encode())
    return counts


def _finding(problem: Problem) -> str:
    return f"{problem.place}: {problem} [{problem.code}]"


def _unpack(archive: Path) -> dict[str, bytes]:
    """Return the files of an archive. Raises Refused if it has an unsafe entry, because the rest may be incomplete."""
    files, problems = read_archive(archive)
    if problems:
        raise Refused(*(replace(problem, hint="export or fetch it again") for problem in problems))
    return files


def _build_row(fleet: Path, name: str) -> ClusterRow:
    """Unpack a cluster's change folder and evidence into reports/, and return its row."""
    folder = fleet / "reports" / name
    archive = fleet / "changes" / f"{name}.tar.gz"
    files = {path.removeprefix(f"{name}/"): content for path, content in _unpack(archive).items()}
    change, problems = read_change(files.get("change.json", b"").decode(errors="replace"), str(archive))
    if change is None:
        raise Refused(*problems)
    digest = digest_of(files["change.json"])
    fetched = fleet / "fetched" / name / digest
    evidence = {f"evidence/{digest}/{path}": content for path, content in _read_fetched_evidence(fetched).items()}
    for path, content in (files | evidence).items():
        write_file(folder / path, content)
    log = read_playbook_log(fetched / "run.log")
    mapping = change["mapping"]
    phases = sum(step["kind"] == "phase" for step in change["order"])
    state = "stopped" if log.has_failed else "not started"
    row = ClusterRow(
        name,
        state,
        mapping["change"],
        mapping["method"],
        phases=phases,
        gap=_rehearsed_write_gap(folder),
        findings=log.errors,
    )
    return _add_progress(row, folder) if evidence else row


def _read_fetched_evidence(fetched: Path) -> dict[str, bytes]:
    """Return the files that the playbooks have fetched. Journals only grow, so the longer copy is the newer one."""
    archive = fetched / "evidence.tar.gz"
    files = _unpack(archive) if archive.exists() else {}
    for file in fetched.glob("hosts/*/*"):
        path = f"{file.parent.name}/{file.name}"
        files[path] = max(files.get(path, b""), read_untrusted_text(file).encode(), key=len)
    return files


def _add_progress(row: ClusterRow, folder: Path) -> ClusterRow:
    """Write the report of a change that has evidence, and return its row with the progress."""
    audit = audit_change(folder)
    for name, text in render_change_pages(folder, audit).items():
        write_file(folder / "evidence" / name, text.encode())
    run = audit.run
    tried = [step for step in run.lines if step.kind == "phase" and step.tries]
    done = sum(step.exit == 0 and not step.note for step in tried)
    findings = run.faults if done == row.phases else (*row.findings, *run.faults)
    if done == row.phases:
        state = "done, with findings" if findings else "done"
    else:
        state = "stopped" if row.state == "stopped" or done < len(tried) else "in progress"
    longest = max((step.seconds for step in tried), default=None)
    return replace(
        row, state=state, done=done, began=run.began, seconds=run.seconds, longest=longest, findings=findings
    )


def _rehearsed_write_gap(folder: Path) -> float | None:
    """Return the longest time without a write in the rehearsal of exactly these files, if there was one."""
    run = last_rehearsal(folder)
    return run.load.gap if run and run.load and run.folder_sha256 == folder_sha256(folder) else None
