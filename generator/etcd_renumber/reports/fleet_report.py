"""Writes REPORT.html of a fleet: one row for each cluster, from the exported archives and the fetched evidence."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass, replace
from pathlib import Path

from etcd_renumber.artifacts.bundle import read_archive
from etcd_renumber.artifacts.write import put, sums_of
from etcd_renumber.model.checksums import digest_of
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import last_rehearsal
from etcd_renumber.planning.change_json import read_change
from etcd_renumber.render.environment import environment
from etcd_renumber.reports.change_report import audited, pages
from etcd_renumber.reports.evidence.collected import folder_sha256
from etcd_renumber.reports.evidence.journal import plain_text

# Clusters that need attention come first.
STATES = ("unreadable", "stopped", "done, with findings", "in progress", "not started", "done")


@dataclass(frozen=True)
class Row:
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


def fleet_report(fleet: Path) -> Counter[str]:
    """Write REPORT.html and reports/CLUSTER/, a change folder with its evidence. Return the number of clusters by state."""
    rows = []
    for name in (Path(file).stem for file, _ in sums_of(fleet) if file.startswith("changes/")):
        try:
            rows.append(_row(fleet, name))
        except Refused as refused:
            rows.append(Row(name, "unreadable", findings=tuple(map(_finding, refused.problems))))
    rows.sort(key=lambda row: STATES.index(row.state))
    counts = Counter(row.state for row in rows)
    page = environment(html=True).get_template("pages/REPORT.fleet.html.j2")
    put(fleet / "REPORT.html", page.render(rows=rows, counts=counts, states=STATES).encode())
    return counts


def _finding(problem: Problem) -> str:
    return f"{problem.place}: {problem} [{problem.code}]"


def _unpack(archive: Path) -> dict[str, bytes]:
    """Return the files of an archive. Raises Refused if it has an unsafe entry, because the rest may be incomplete."""
    files, problems = read_archive(archive)
    if problems:
        raise Refused(*(replace(problem, hint="export or fetch it again") for problem in problems))
    return files


def _row(fleet: Path, name: str) -> Row:
    folder, archive = fleet / "reports" / name, fleet / "changes" / f"{name}.tar.gz"
    files = {path.removeprefix(f"{name}/"): content for path, content in _unpack(archive).items()}
    change, problems = read_change(files.get("change.json", b"").decode(errors="replace"), str(archive))
    if change is None:
        raise Refused(*problems)
    digest = digest_of(files["change.json"])
    fetched = fleet / "fetched" / name / digest
    evidence = {f"evidence/{digest}/{path}": content for path, content in _evidence(fetched).items()}
    for path, content in (files | evidence).items():
        put(folder / path, content)
    stops = tuple(re.findall(r"(?m)^(?:run\.sh: |(?=flock: failed))(.*)", plain_text(fetched / "run.log")))
    mapping, phases = change["mapping"], sum(line["kind"] == "phase" for line in change["order"])
    state = "stopped" if stops else "not started"
    row = Row(name, state, mapping["change"], mapping["method"], phases=phases, gap=_gap(folder), findings=stops)
    return _begun(row, folder) if evidence else row


def _evidence(fetched: Path) -> dict[str, bytes]:
    """Return what clusters.yml and hosts.yml have fetched. Journals only grow, so the longer copy is the newer one."""
    archive = fetched / "evidence.tar.gz"
    found = _unpack(archive) if archive.exists() else {}
    for file in fetched.glob("hosts/*/*"):
        path = f"{file.parent.name}/{file.name}"
        found[path] = max(found.get(path, b""), plain_text(file).encode(), key=len)
    return found


def _begun(row: Row, folder: Path) -> Row:
    audit = audited(folder)
    for name, text in pages(folder, audit).items():
        put(folder / "evidence" / name, text.encode())
    run = audit.run
    tried = [line for line in run.lines if line.kind == "phase" and line.tries]
    done = sum(line.exit == 0 and not line.note for line in tried)
    findings = run.faults if done == row.phases else (*row.findings, *run.faults)
    if done == row.phases:
        state = "done, with findings" if findings else "done"
    else:
        state = "stopped" if row.findings or done < len(tried) else "in progress"
    longest = max((line.seconds for line in tried), default=None)
    return replace(
        row, state=state, done=done, began=run.began, seconds=run.seconds, longest=longest, findings=findings
    )


def _gap(folder: Path) -> float | None:
    run = last_rehearsal(folder)
    return run.load.gap if run and run.load and run.folder_sha256 == folder_sha256(folder) else None
