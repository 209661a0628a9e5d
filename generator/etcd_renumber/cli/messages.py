"""What the command line shows, as text. Nothing is printed here."""

from __future__ import annotations

import json
import re
import shlex
from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.artifacts.folder_writer import WriteSummary
from etcd_renumber.artifacts.review import OTHER_RELEASE
from etcd_renumber.cli import cluster_summary
from etcd_renumber.importers.arrows import HEADINGS, UNKNOWN
from etcd_renumber.importers.reading import Table
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.methods.rolling import NO_WRITES
from etcd_renumber.model.change import Change, Member
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.quorum import silence, tolerance
from etcd_renumber.model.run import Run
from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.progress import Progress
from etcd_renumber.reports.run_report import rehearsal_verdict

CONSISTENT = "checksums, scripts and manifests match the plan"
MOST_PROBLEMS = 20  # of one code
MOST_NOTES = 100  # about one table
REHEARSAL_FAILED = "rehearsal-failed"


def plan(change: Change) -> str:
    """Return the plan of one cluster: its addresses, its steps, the effect on quorum and its digest."""
    mapping = change.cluster.mapping
    sections = [
        f"{mapping.cluster}, {mapping.change}, method {mapping.method}: plan {change.digest}",
        addresses(change),
        table(cluster_summary.summary_rows(change)) if mapping.moves_cluster else "",
        address_command(change),
        order(change),
        f"{fault_tolerance(len(mapping.members))}\n{meaning(change)}",
        units(change),
        f"digest {change.digest}",
    ]
    return "\n\n".join(section for section in sections if section)


def addresses(change: Change) -> str:
    """Return the table of each member's old and new address, or of each node's."""
    if change.cluster.mapping.moves_cluster:
        return table(cluster_summary.node_rows(change))
    rows = [(m.name, str(m.old), _new_address(m)) for m in change.cluster.mapping.members]
    return table([("MEMBER", "OLD ADDRESS", "NEW ADDRESS"), *rows])


def _new_address(member: Member) -> str:
    if member.stays:
        return "unchanged"
    return f"{member.new} (the host also keeps its old address)" if member.old_stays else str(member.new)


def address_command(change: Change) -> str:
    """Return the command that run.sh uses to change addresses, or "" if the mapping has none."""
    command = change.cluster.mapping.address_command
    if not command:
        return ""
    return (
        f"address_command: {_visible(command)}\n"
        "run.sh runs this command for each address step, and appends: HOST add|remove|replace OLD NEW"
    )


def order(change: Change) -> str:
    """Return the numbered steps of the plan. A batch is one row."""
    rows = cluster_summary.step_rows(change)
    number_width = max(4, *(len(numbers) for numbers, _, _ in rows))
    host_width = max(len(hosts) for _, hosts, _ in rows)
    return "\n".join(f"{numbers:>{number_width}}  {hosts:<{host_width}}  {text}" for numbers, hosts, text in rows)


def units(change: Change) -> str:
    """Where systemd runs etcd: the unit of each host and its files that change; empty where static pods are all there is."""
    lines = []
    for name, manifests in change.manifests.items():
        etcd = change.cluster.facts[name].etcd
        if etcd and etcd.unit:
            paths = ", ".join(m.path for m in manifests if m.path and m.changes) or "none"
            lines.append(f"{name}: etcd runs as the systemd service {etcd.unit.name}; files that change: {paths}")
    return "\n".join(lines)


def meaning(change: Change) -> str:
    """What the tolerance means while the change runs; how long without writes goes by the election timeout of this etcd."""
    mapping = change.cluster.mapping
    if not mapping.moves():
        return "No member moves, so etcd does not restart."
    if change.topology.one_address_at_a_time:
        return "Each member is down from its `leave` until it has its new address and its `move` has run."
    text = change.method.meaning(len(mapping.members))
    return text.replace(NO_WRITES, silence(NO_WRITES, change.cluster.election_timeouts))


def fault_tolerance(size: int) -> str:
    """Return one sentence with the quorum of a cluster of this size and the number of failures that it tolerates."""
    majority, failures = tolerance(size)
    return (
        f"With {_count(size, 'member')}, etcd needs {majority} for quorum and tolerates {_count(failures, 'failure')}."
    )


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"


def review_result(problems: Sequence[Problem]) -> str:
    """Return what a review without errors has established."""
    if any(p.code == OTHER_RELEASE for p in problems):
        return "checksums and manifests match the plan; scripts of another release were NOT compared"
    return CONSISTENT


def problem_count(problems: Sequence[Problem]) -> str:
    """Return how many problems of each severity were printed before the plan."""
    counts = Counter(p.severity for p in problems)
    found = " and ".join(_count(counts[severity], severity) for severity in sorted(counts, reverse=True))
    return f"found {found}; see above" if found else "no problems found"


def next_render(mappings: Sequence[Path], method: str | None) -> str:
    """Return the command that renders the plan that was just shown."""
    words = [str(path.parent if path.name == FILE else path) for path in mappings]
    return f"next: etcd-renumber render {shlex.join([*words, *(['--method', method] if method else [])])}"


def problem(p: Problem) -> str:
    """Return `error: FACT [code]`, then the place and key, then the hint. Control characters are escaped."""
    where = " ".join(part for part in (p.place, f"({p.key})" if p.key else "") if part)
    lines = [
        f"{p.severity}: {p.fact} [{p.code}]",
        f"  at {where}" if where else "",
        f"  hint: {p.hint}" if p.hint else "",
    ]
    return "\n".join(_visible(line) for line in lines if line)


def shortened(problems: Sequence[Problem]) -> list[Problem]:
    """Return the first problems of each code, and a note with the number of the others."""
    counts: Counter[str] = Counter()
    shown = []
    for p in problems:
        counts[p.code] += 1
        if counts[p.code] <= MOST_PROBLEMS:
            shown.append(p)
    return shown + [
        Problem(
            f"not shown: {count - MOST_PROBLEMS:,} more with the code {code}", severity="note", code="more-problems"
        )
        for code, count in counts.items()
        if count > MOST_PROBLEMS
    ]


def _visible(text: str) -> str:
    return re.sub(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff]", lambda m: repr(m[0])[1:-1], text)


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
            p.code,
            p.fact + f"; at {p.place}" * (p.place not in ("", cluster)) + f"; hint: {p.hint}" * bool(p.hint),
        )
        for cluster, p in ordered
    ]
    return table([("CLUSTER", "SEVERITY", "CODE", "PROBLEM"), *rows])


def document(problems: Sequence[Problem], change: Change | None = None) -> str:
    """What `--json` prints: the problems, and of `plan` the change."""
    planned = {"digest": change.digest, "change": json.loads(change.json)} if change else {}
    return json.dumps({"format": 1, "problems": [asdict(p) for p in problems], **planned}, indent=2)


def next_steps(folder: Path, is_open: bool = False) -> str:
    """What a user does between `init` and `plan`. `is_open`: the mapping has no member yet."""
    target, first = shlex.quote(str(folder)), "add the members to the mapping, then run " if is_open else ""
    return "\n".join(
        [
            f"next: {first}etcd-renumber collect {target}",
            "      (reads each host's manifests and a public certificate over ssh, but no keys)",
            f"then: etcd-renumber plan {target}",
            "if the cluster is down because its addresses have already changed, run instead: etcd-renumber recover",
        ]
    )


def understood(table: Table) -> str:
    """What was read out of a table, what was passed over, and what should be known about it."""
    vips = [table.api_address] if table.api_address else []
    width = max((len(row.name) for row in (*table.rows, *table.workers, *vips)), default=0)
    rows = []
    for heading, found in (("", table.rows), (HEADINGS["worker"], table.workers), (HEADINGS["vip"], vips)):
        rows += [heading] if heading and found else []
        rows += [f"  {row.name:<{width}}  {row.old} -> {row.new or UNKNOWN}" for row in found]
    skipped = [f"line {number} contains no member: {line[:100]}" for number, line in table.skipped]
    for notes in (skipped, table.notes):
        rows += [f"  note: {_visible(note.expandtabs(1))}" for note in notes[:MOST_NOTES]]
        if len(notes) > MOST_NOTES:
            rows.append(f"  note: {len(notes) - MOST_NOTES:,} more notes are not shown")
    return "\n".join(rows)


def written(done: WriteSummary) -> str:
    """How many files are new, changed, gone, the same."""
    counts = [(done.added, "new"), (done.changed, "changed"), (done.removed, "removed"), (done.same, "unchanged")]
    return ", ".join(f"{len(names)} {what}" for names, what in counts if names) or "nothing"


def progress(p: Progress) -> str:
    """One line of a rehearsal while it is carried out, and once it is; of what comes before its first line, the words alone."""
    if not p.total:
        return p.activity
    number = f"{p.number:>3}/{p.total}" if p.number else f"{'':>{4 + len(str(p.total))}}"
    exit_ = "" if p.exit in (None, 0) else f"  exit status {p.exit}"
    return f"{number}  {p.host:<12} {p.activity:<10} {p.seconds:>6.1f} s  {p.acked:>7,} writes{exit_}"


def outcome(run: Run) -> str:
    """What came of a rehearsal: one line when it passed, else every fault."""
    if run.passed:
        return rehearsal_verdict(run)
    return "\n".join(["the rehearsal FAILED:", *(f"  {fault}" for fault in run.faults)])


def rehearsed(run: Run | None, folder: Path) -> Problem:
    """Whether these files were rehearsed as they are, and how that ended. A failed rehearsal of them is no mere note."""
    again = f"run etcd-renumber rehearse {folder}"
    if run is None:
        fact = "this change has not been rehearsed"
        return Problem(fact, str(folder), hint=again, severity="note", code="not-rehearsed")
    if run.folder_sha256 != sha256((folder / SHA256SUMS).read_bytes()):
        fact = f"the files have changed since the rehearsal at {run.began}"
        return Problem(fact, str(folder), hint=again, severity="note", code="rehearsal-outdated")
    what, code = "exactly these files were rehearsed", "rehearsal-passed"
    if run.control_plane and not run.control_plane.own_bytes:
        what = "this mapping was rendered again for a lab cluster with another version or other flags, and rehearsed"
        code = "rehearsal-passed-with-other-files"
    options = f" ({' '.join(run.options)})" if run.options else ""
    fact = f"{what} at {run.began}{options}: {rehearsal_verdict(run)}"
    report = str(folder / "rehearsal" / "REPORT.md")
    if not run.passed:
        return Problem(fact, report, severity="warning", code=REHEARSAL_FAILED)
    return Problem(fact, report, severity="note", code=code)


def doors(replica: ChangeDriver) -> str:
    """The line that leads into each host of a replica."""
    words = {
        m.name: " ".join(replica[m.name].namespaces.enter("net", "mount", "pid", "uts"))
        for m in replica.planned_members
    }
    return "\n".join(f"{name}: {enter} bash" for name, enter in words.items())
