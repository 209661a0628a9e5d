"""evidence/REPORT.md and REPORT.html: the change as it was carried out. They say nothing that the evidence does not."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import Any

from etcd_renumber.model.checksums import digest_of, sha256
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import Run, Seat, last_rehearsal
from etcd_renumber.planning.change_json import beside_of, read_change
from etcd_renumber.render.environment import environment
from etcd_renumber.render.markdown import literal
from etcd_renumber.reports.compared import compared
from etcd_renumber.reports.evidence.audit import before_of, findings, part
from etcd_renumber.reports.evidence.build_record import carried_out
from etcd_renumber.reports.evidence.collected import Attempt, Evidence, folder_sha256, read_evidence
from etcd_renumber.reports.evidence.commands import commands
from etcd_renumber.reports.evidence.journal import plain_text
from etcd_renumber.reports.lines import exit_of, short
from etcd_renumber.reports.run_report import cell, page
from etcd_renumber.reports.run_report import verdict as verdict_of

STATUS = re.compile(r"^status (\S+) version=(\S+) revision=(\S+) term=(\S+) alarms=(.*)$", re.M)


@dataclass(frozen=True)
class Audit:
    """A change.json, its evidence, and what was found in that. `exactly`: whether the commands were those of the page."""

    change: dict[str, Any]
    evidence: Evidence
    exactly: bool
    problems: list[Problem]
    run: Run


def change_report(folder: Path) -> tuple[dict[str, str], list[Problem]]:
    """File name to text, and what is missing or contradicts. The page shows the rehearsal of these very bytes beside it.

    Raises Refused for no change folder, or one without evidence.
    """
    audit = audited(folder)
    return pages(folder, audit), audit.problems


def audited(folder: Path) -> Audit:
    """Reads and compares; raises as `change_report` does."""
    change, problems = read_change(plain_text(folder / "change.json"), str(folder / "change.json"))
    if change is None:
        raise Refused(*problems)
    digest = digest_of(plain_text(folder / "change.json"))
    names = [m["name"] for m in change["members"]]
    hosts = [*names, *beside_of(change)]
    evidence = read_evidence(folder, digest, hosts)
    sums = {name: sha256(plain_text(folder / "hosts" / name / "SHA256SUMS")) for name in names}
    exactly, found = compared(plain_text(folder / "change.json"), digest, commands(folder, digest, hosts))
    problems = [*findings(change, evidence, sums), *found]
    return Audit(change, evidence, exactly, problems, carried_out(change, evidence, folder_sha256(folder), problems))


def pages(folder: Path, audit: Audit) -> dict[str, str]:
    """File name to text."""
    change, evidence, problems, run = audit.change, audit.evidence, audit.problems, audit.run
    rehearsal = last_rehearsal(folder)
    same_bytes = rehearsal is not None and rehearsal.folder_sha256 == run.folder_sha256
    text = (
        environment()
        .get_template("pages/REPORT.change.md.j2")
        .render(
            mapping={k: cell(v) for k, v in change["mapping"].items() if isinstance(v, str)},
            digest=run.digest,
            folder_sha256=run.folder_sha256,
            verdict=verdict(problems),
            exactly=audit.exactly,
            rehearsal=rehearsal and same_bytes and (cell(rehearsal.began), cell(verdict_of(rehearsal))),
            problems=[cell(str(p)) for p in problems],
            people=_cells(_people(evidence)),
            lines=_cells(_lines(change, run)),
            members=_cells(_members(run)),
            other_addresses=_cells(_other_addresses(change)),
            clusters=run.cluster_ids,
            status=_cells(_status(evidence)),
            stops=[(cell(title), [cell(t) for t in said]) for title, said in _stops(evidence)],
            signatures=[literal(p.stem) for p in sorted((folder / "signatures").glob("*.sig"))],
        )
    )
    return {"REPORT.md": text, "REPORT.html": page(run, rehearsal if same_bytes else None)}


def verdict(problems: list[Problem]) -> str:
    """Return one sentence on whether every step has evidence, and whether the evidence is consistent."""
    serious = [p for p in problems if p.severity != "note"]
    if not serious:
        return "Completed: every step has evidence, and the evidence is consistent"
    return f"{len(serious)} problem{'s' if len(serious) > 1 else ''} found: evidence is missing or contradictory"


def _people(evidence: Evidence) -> Iterator[list[object]]:
    by: dict[str, list[Attempt]] = {}
    for a in evidence.attempts:
        by.setdefault(a.by, []).append(a)
    for name, all_ in by.items():
        yield [_operator(name), len(all_), short(all_[0].began), short(all_[-1].ended or all_[-1].began)]


def _lines(change: dict[str, Any], run: Run) -> Iterator[list[object]]:
    for line, d in zip(change["order"], run.lines, strict=True):
        if d.kind == "address":
            what = f"*{line['text'].replace('`', '')}*"
            yield [
                d.line,
                d.host,
                what,
                _operator(d.by) or "?",
                short(d.began) or "?",
                "",
                d.note and f"**{d.note}**",
                "",
                "",
            ]
        elif not d.tries:
            yield [d.line, d.host, d.what, "", f"**{d.note}**", "", "", "", 0]
        else:
            exit_ = exit_of(d)
            exit_ = f"**{exit_}**" if d.exit != 0 or d.note else exit_
            commands = d.commands if d.commands >= 0 else ""
            yield [
                d.line,
                d.host,
                d.what,
                _operator(d.by),
                short(d.began),
                f"{d.seconds:.1f}",
                exit_,
                commands,
                d.tries,
            ]


def _members(run: Run) -> Iterator[list[object]]:
    """A row a member, by the first host that has said so."""
    before, after = ({s.name: s for s in seats} for seats in (run.before, run.after))
    nobody = Seat("", "?", "?", "?")
    for m in run.members:
        was, now = before.get(m.name, nobody), after.get(m.name, nobody)
        yield [m.name, m.old, "unchanged" if m.stays else m.new, was.peer, now.peer, was.id, now.id]


def _other_addresses(change: dict[str, Any]) -> Iterator[list[object]]:
    """Yield a row for each worker of a move of the whole cluster, and one for the API's own address."""
    mapping = change["mapping"]
    for worker in mapping.get("workers", []):
        if worker.get("old"):
            yield [worker["name"], worker["old"], "unchanged" if worker.get("stays") else worker.get("new", "?")]
    if isinstance(api := mapping.get("api_address"), dict):
        yield ["the API's address", api.get("old", "?"), api.get("new", "?")]


def _status(evidence: Evidence) -> Iterator[list[object]]:
    """Each member's progress: before by the first note, after by the last `finish`."""
    was = {m[0]: m for m in STATUS.findall(next(filter(None, map(before_of, evidence.hosts)), ""))}
    now = {
        m[0]: m for m in STATUS.findall(next(filter(None, (part(h, "after") for h in reversed(evidence.hosts))), ""))
    }
    for name in now:
        _, version, revision, term, alarms = now[name]
        old = was.get(name, ("", "", "?", "?", ""))
        yield [name, version, old[2], revision, old[3], term, alarms]


def _stops(evidence: Evidence) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield a title and the error output of each failed attempt.

    run.sh polls a manual step until it is done, so consecutive identical failures become one entry with a count.
    """
    for _, group in groupby(evidence.attempts, key=lambda a: (a.host, a.verb, a.phase, a.exit, a.said)):
        attempts = list(group)
        first, last = attempts[0], attempts[-1]
        if first.exit == 0:
            continue
        result = "no end recorded" if first.exit is None else f"exit status {first.exit}"
        when = f"at {short(first.began)}"
        if len(attempts) > 1:
            when = f"{len(attempts)} attempts from {short(first.began)} to {short(last.began)}"
        operators = ", ".join(dict.fromkeys(_operator(a.by) for a in attempts))
        yield f"{first.host}: {first.verb} {first.phase}, {result}, {when} ({operators}):", first.said


def _operator(name: str) -> str:
    return literal(" ".join(name.split()))


def _cells(rows: Iterator[list[object]]) -> list[list[str]]:
    return [[cell(text) for text in row] for row in rows]
