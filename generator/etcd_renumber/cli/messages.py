"""What the command line shows, as text. Nothing is printed here."""

from __future__ import annotations

import hashlib
import json
import re
import shlex
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from etcd_renumber.change_folder.write import SUMS, Written
from etcd_renumber.inputs.tables.reading import Table
from etcd_renumber.methods.quorum import silence, tolerance
from etcd_renumber.methods.rolling import NO_WRITES
from etcd_renumber.model.change import Change, Problem
from etcd_renumber.model.run import Run
from etcd_renumber.reports.run_report import verdict
from etcd_renumber_rehearsal.progress import Progress
from etcd_renumber_rehearsal.replica import Replica


def order(change: Change) -> str:
    """Every line of the order; what a person does is told apart by having no command."""
    mapping = change.cluster.mapping
    beside = [*(w.name for w in mapping.workers), *(a.name for a in mapping.apiservers or ())]
    width = max(map(len, [*(m.name for m in mapping.members), *beside]))
    return "\n".join(f"{n.line:>4}  {n.host:<{width}}  {n.text}" for n in change.order)


def units(change: Change) -> str:
    """Where systemd runs etcd: the unit of each host and its files that change; empty where static pods are all there is."""
    lines = []
    for name, manifests in change.manifests.items():
        etcd = change.cluster.facts[name].etcd
        if etcd and etcd.unit:
            paths = ", ".join(m.path for m in manifests if m.path and m.changes) or "no file of it changes"
            lines.append(f"{name}: etcd is {etcd.unit.name} of systemd, no static pod: {paths}")
    return "\n".join(lines)


def meaning(change: Change) -> str:
    """What the tolerance means while the change runs; how long without writes goes by the election timeout of this etcd."""
    text = change.method.meaning(len(change.cluster.mapping.members))
    return text.replace(NO_WRITES, silence(NO_WRITES, change.cluster.election_timeouts))


def tolerance_table(size: int) -> str:
    """Size, majority and failures tolerated of one to nine members, this cluster's row marked."""
    rows = ["members  majority  failures tolerated"]
    for n in range(1, max(9, size) + 1):
        majority, failures = tolerance(n)
        rows.append(f"{n:>7}  {majority:>8}  {failures:>18}{'  <- this cluster' if n == size else ''}")
    return "\n".join(rows)


def hashes(files: dict[str, str]) -> str:
    """sha256 of each runbook.sh and of run.sh, as `sha256sum` prints it and as RUNBOOK.md has it."""
    scripts = sorted(name for name in files if name == "run.sh" or name.endswith("/runbook.sh"))
    return "\n".join(f"{hashlib.sha256(files[name].encode()).hexdigest()}  {name}" for name in scripts)


def problem(p: Problem) -> str:
    """`error: FACT`, the place and key below it, then the hint; control characters are made visible."""
    where = " ".join(part for part in (p.place, f"({p.key})" if p.key else "") if part)
    lines = [f"{p.severity}: {p.fact}", f"  at {where}" if where else "", f"  hint: {p.hint}" if p.hint else ""]
    return "\n".join(_visible(line) for line in lines if line)


def _visible(text: str) -> str:
    return re.sub(r"[\x00-\x1f\x7f-\x9f]", lambda m: repr(m[0])[1:-1], text)


def table(rows: Sequence[Sequence[str]]) -> str:
    """Columns side by side; nothing is cut or wrapped."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join(_visible("  ".join(map(str.ljust, row, widths)).rstrip()) for row in rows)


def problem_table(problems: Sequence[tuple[str, Problem]]) -> str:
    """Of (cluster, problem): one line each, for grep and sort. Errors stand last, where the eye is."""
    ordered = sorted(problems, key=lambda pair: ("note", "warning", "error").index(pair[1].severity))
    rows = [
        (
            cluster,
            p.severity,
            p.fact + f"; at {p.place}" * (p.place not in ("", cluster)) + f"; hint: {p.hint}" * bool(p.hint),
        )
        for cluster, p in ordered
    ]
    return table([("CLUSTER", "SEVERITY", "PROBLEM"), *rows])


def document(problems: Sequence[Problem], change: Change | None = None) -> str:
    """What `--json` prints: the problems, and of `plan` the change."""
    planned = {"digest": change.digest, "change": json.loads(change.json)} if change else {}
    return json.dumps({"format": 1, "problems": [asdict(p) for p in problems], **planned}, indent=2)


def next_steps(folder: Path, is_open: bool = False) -> str:
    """What a user does between `init` and `plan`. `is_open`: the mapping has no member yet."""
    target, first = shlex.quote(str(folder)), "write the members into it, then " if is_open else ""
    return "\n".join(
        [
            f"next: {first}etcd-renumber collect {target}: each host's manifests and a public certificate, over ssh, no key",
            f"then: etcd-renumber plan {target}",
            f"the cluster is down because its addresses have changed? first: etcd-renumber reconnect {target}",
        ]
    )


def understood(table: Table) -> str:
    """What was read out of a table, what was passed over, and what should be known about it."""
    width = max((len(r.name) for r in table.rows), default=0)
    rows = [f"  {r.name:<{width}}  {r.old} -> {r.new or 'unknown: write it into mapping.yaml'}" for r in table.rows]
    skipped = [f"  note: line {number} holds no member: {line[:100]}" for number, line in table.skipped]
    return "\n".join([*rows, *skipped, *(f"  note: {note}" for note in table.notes)])


def written(done: Written) -> str:
    """How many files are new, changed, gone, the same."""
    counts = [(done.added, "new"), (done.changed, "changed"), (done.removed, "removed"), (done.same, "unchanged")]
    return ", ".join(f"{len(names)} {what}" for names, what in counts if names) or "nothing"


def progress(p: Progress) -> str:
    """One line of a rehearsal while it is carried out, and once it is; of what comes before its first line, the words alone."""
    if not p.of:
        return p.what
    number = f"{p.number:>3}/{p.of}" if p.number else f"{'':>{4 + len(str(p.of))}}"
    exit_ = "" if p.exit in (None, 0) else f"  exit {p.exit}"
    return f"{number}  {p.host:<12} {p.what:<10} {p.seconds:>6.1f} s  {p.acked:>7,} writes{exit_}"


def outcome(run: Run) -> str:
    """What came of a rehearsal: one line when it passed, else every fault."""
    if run.passed:
        return verdict(run)
    return "\n".join(["the rehearsal FAILED:", *(f"  {fault}" for fault in run.faults)])


def rehearsed(run: Run | None, folder: Path) -> Problem:
    """Whether these files were rehearsed as they are, and how that ended. A failed rehearsal of them is no mere note."""
    again = f"etcd-renumber rehearse {folder}"
    if run is None:
        return Problem("not rehearsed", str(folder), hint=again, severity="note")
    if run.folder_sha256 != hashlib.sha256((folder / SUMS).read_bytes()).hexdigest():
        fact = f"the files have changed since the rehearsal of {run.began}"
        return Problem(fact, str(folder), hint=again, severity="note")
    with_ = f" ({' '.join(run.options)})" if run.options else ""
    what = "with exactly these files"
    if run.control_plane and not run.control_plane.own_bytes:
        what = "with this mapping, rendered again for a real control plane of another version or other flags,"
    fact = f"rehearsed {what} at {run.began}{with_}: {verdict(run)}"
    return Problem(fact, str(folder / "rehearsal" / "REPORT.md"), severity="note" if run.passed else "warning")


def doors(replica: Replica) -> str:
    """The line that leads into each host of a replica."""
    words = {m.name: " ".join(replica[m.name].place.enter("net", "mount", "pid", "uts")) for m in replica.roster}
    return "\n".join(f"{name}: {enter} bash" for name, enter in words.items())
