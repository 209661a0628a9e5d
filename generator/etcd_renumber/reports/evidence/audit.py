"""What of a change's evidence is missing, and what in it contradicts itself or the plan."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import groupby, pairwise
from typing import Any

from etcd_renumber.methods import METHODS
from etcd_renumber.model.problem import Problem
from etcd_renumber.reports.evidence.collected import Attempt, Evidence, HostEvidence

MEMBER = re.compile(r"^member ([0-9a-f]+) (\S+) (\S+)$", re.M)
CLUSTER = re.compile(r"^cluster ([0-9a-f]+)$", re.M)
# Each host runs these right after its own previous step, without waiting for the rest of the batch.
STOPS_A_TIMER = ("confirm-gateway", "release")


def findings(change: dict[str, Any], evidence: Evidence, sums: dict[str, str]) -> list[Problem]:
    """All of it, in the order of the plan. `sums` is each host's folder by hash: sha256 of its SHA256SUMS."""
    return [
        *evidence.problems,
        *_no_host(change, evidence),
        *_lines(change, evidence),
        *_ends(evidence),
        *_entries(evidence),
        *_overrides(evidence),
        *_order(change, evidence),
        *_tickets(evidence, sums),
        *_ids(change, evidence),
    ]


def attempts_of(change: dict[str, Any], line: dict[str, Any], evidence: Evidence) -> list[Attempt]:
    """Every `apply` and `undo` that belongs to a line, as they began; the host `-` stands for any.

    Where its phase stands in the order twice, the first `apply` that ended with 0 is the end of the first line's.
    """
    host, phase = line["host"], line["phase"]
    every = [a for a in evidence.attempts_at(host, phase) if a.verb != "verify"]
    # In a move of the whole cluster no host has a phase twice, and the plan can have thousands of steps.
    if "nodes" in change:
        return every
    lines = [n["line"] for n in change["order"] if (n["host"], n["phase"]) == (host, phase)]
    if len(lines) == 1:
        return every
    good = next((n for n, a in enumerate(every, 1) if a.verb == "apply" and a.exit == 0), len(every))
    return every[:good] if line["line"] == lines[0] else every[good:]


def last_good(attempts: list[Attempt]) -> Attempt | None:
    """The newest `apply` that ended with 0 and was not taken back."""
    found: Attempt | None = None
    for a in attempts:
        if a.exit == 0:
            found = a if a.verb == "apply" else None
    return found


def lists(text: str) -> tuple[str, list[tuple[str, str, str]]]:
    """Cluster id, and (name, id, peer URL) of each member, of a note such as before.txt."""
    cluster = CLUSTER.search(text)
    return cluster[1] if cluster else "", sorted((name, ident, url) for ident, name, url in MEMBER.findall(text))


def part(host: HostEvidence, which: str) -> str:
    """The lines of the ticket block that begin with `before` or `after`, without that word."""
    return "\n".join(line.split(":", 1)[1].strip() for line in host.ticket.splitlines() if line.startswith(f"{which}:"))


def before_of(host: HostEvidence) -> str:
    """Its own note, else what its ticket block says of it."""
    return host.before or part(host, "before")


def _no_host(change: dict[str, Any], evidence: Evidence) -> Iterator[Problem]:
    there = {h.host for h in evidence.hosts if h.attempts}
    mapping = change["mapping"]
    for host in [*change["members"], *mapping.get("workers", []), *mapping.get("apiservers", [])]:
        if host["name"] not in there:
            fact = f"there is no evidence from {host['name']}"
            yield Problem(fact, hint="run `bash run.sh collect`", code="host-without-evidence")


def _lines(change: dict[str, Any], evidence: Evidence) -> Iterator[Problem]:
    """A line of the order without a run that ended well; what people do leaves a trace only where run.sh saw it."""
    last = {(e.line, e.host): e.event for e in evidence.entries if e.event in ("end", "undo-end") and e.exit == 0}
    for line in change["order"]:
        where = f"step {line['line']}, {line['host']}: {line['phase'] or line['action']}"
        event = last.get((line["line"], line["host"]))
        attempts = attempts_of(change, line, evidence)
        # run.sh reverses an address step or a manual step without a run on the host.
        is_reversed = event == "undo-end" and (line["kind"] == "address" or line.get("manual"))
        if is_reversed or (line["kind"] == "phase" and last_good(attempts) is None):
            yield Problem(f"{where}: no successful run is recorded, or it was rolled back", code="step-not-completed")
        elif line["kind"] == "address" and event is None:
            yield Problem(
                f"{where}: there is no record that it was done", severity="note", code="address-step-not-recorded"
            )


def _ends(evidence: Evidence) -> Iterator[Problem]:
    for a in evidence.attempts:
        if a.exit is None:
            fact = f"{a.host}: {a.verb} {a.phase} started at {a.began} and has no recorded end"
            yield Problem(fact, hint="it was killed or is still running", code="run-without-end")
        elif a.ended and a.seconds < 0:
            fact = f"{a.host}: {a.verb} {a.phase} ended at {a.ended}, before it started at {a.began}"
            yield Problem(fact, code="run-ends-before-start")


def _entries(evidence: Evidence) -> Iterator[Problem]:
    """run.sh saw a line end well, and the host knows nothing of it."""
    for e in evidence.entries:
        is_phase = e.what not in ("add", "remove", "replace")
        succeeded = any(a.verb == "apply" and a.exit == 0 for a in evidence.attempts_at(e.host, e.what))
        if e.event == "end" and e.exit == 0 and is_phase and not succeeded:
            fact = f"step {e.line}, {e.host}: run.sh recorded {e.what} as successful, but the host has no such run"
            yield Problem(fact, code="run-missing-on-host")
        if e.event == "confirmed":
            fact = f"step {e.line}, {e.host}: {e.by} confirmed {e.what}, which the host could not check"
            yield Problem(fact, severity="note", code="step-confirmed")
        if e.event == "undo-confirmed":
            fact = f"step {e.line}, {e.host}: {e.by} confirmed the rollback of {e.what}, which the host could not check"
            yield Problem(fact, severity="note", code="rollback-confirmed")
        if e.event == "passed":
            yield Problem(f"{e.by} skipped step {e.line}, {e.host}: {e.what}", severity="note", code="step-skipped")


def _overrides(evidence: Evidence) -> Iterator[Problem]:
    """Yield a note for each check that the operator overrode on a host, unless run.sh has recorded it."""
    recorded = {(e.host, e.what) for e in evidence.entries if e.event == "confirmed"}
    for a in evidence.attempts:
        for reference in a.allowed:
            fact = f"{a.host}: in {a.verb} {a.phase}, {a.by} allowed a reference to an old address: {reference}"
            yield Problem(fact, hint="check that it has been updated since", severity="note", code="reference-allowed")
        if a.confirmed and not a.allowed and (a.host, a.phase) not in recorded:
            fact = f"{a.host}: {a.verb} {a.phase} passed only with --confirm or --allow-reference ({a.by})"
            yield Problem(fact, severity="note", code="step-confirmed")


def _order(change: dict[str, Any], evidence: Evidence) -> Iterator[Problem]:
    """Yield each step that started before the previous batch had ended. The steps of one batch may overlap."""
    first: list[tuple[dict[str, Any], Attempt]] = []
    for line in change["order"]:
        tries = attempts_of(change, line, evidence)
        found = next((a for a in tries if a.verb == "apply" and a.exit == 0 and a.ended), None)
        if found is not None:
            first.append((line, found))
    batches = [list(batch) for _, batch in groupby(first, key=lambda run: run[0].get("batch") or run[0]["line"])]
    for earlier, later in pairwise(batches):
        slowest = max(earlier, key=lambda run: run[1].ended)
        by_host = {run[1].host: run for run in earlier}
        for after, b in later:
            line, a = by_host.get(b.host, slowest) if b.phase in STOPS_A_TIMER else slowest
            if b.began >= a.ended or (a.phase == b.phase and a.phase in ("preflight", "quiesce", "stop")):
                continue
            fact = (
                f"step {after['line']} ({b.phase} on {b.host}) started at {b.began}, before step {line['line']} ended"
            )
            hint = "the clocks of the two hosts differ, or the steps were run out of order"
            yield Problem(fact, hint=hint, code="steps-out-of-order")


def _tickets(evidence: Evidence, sums: dict[str, str]) -> Iterator[Problem]:
    for host in evidence.hosts:
        for digest, sha in re.findall(r"^digest (\S+), this folder sha256 (\S+)$", host.ticket, re.M):
            if digest != evidence.digest:
                yield Problem(f"{host.host}: finish was run for another plan, {digest}", code="finish-of-other-plan")
            if sha != sums.get(host.host):
                fact = (
                    f"{host.host}: the folder on the host has the checksum {sha}, which differs from hosts/{host.host}"
                )
                yield Problem(fact, code="host-folder-differs")


def _ids(change: dict[str, Any], evidence: Evidence) -> Iterator[Problem]:
    """All hosts must say the same of the members, and rolling and bridge keep every id but that of a member that came back as a
    new one, by `rejoin`."""
    befores = {h.host: lists(before_of(h)) for h in evidence.hosts if before_of(h)}
    afters = {h.host: lists(part(h, "after")) for h in evidence.hosts if part(h, "after")}
    for name, text in afters.items():
        if text != next(iter(afters.values())):
            fact = f"{name} and {next(iter(afters))} have different member lists after the change"
            yield Problem(fact, code="member-lists-differ")
    if not befores or not afters or not METHODS[change["mapping"]["method"]].same_cluster:
        return
    (cluster, was), (cluster_now, now) = next(iter(befores.values())), next(iter(afters.values()))
    others = [m[0] for m in now if m[:2] not in [w[:2] for w in was]]
    names_stay = [m[0] for m in was] == [m[0] for m in now]
    # bridge keeps the data of a majority: only fewer than half can have come back as new members
    if (
        cluster != cluster_now
        or not names_stay
        or 2 * len(others) >= len(was)
        or not set(others) <= _rejoined(evidence)
    ):
        yield Problem("the cluster ID or the member IDs have changed", code="ids-changed")
        return
    for name in others:
        fact = f"{name} has a new member ID, because rejoin added it as a new member"
        yield Problem(fact, severity="note", code="member-rejoined")


def _rejoined(evidence: Evidence) -> set[str]:
    """Hosts whose `rejoin` may have added a new member: it was begun, not refused, and is not known to have done nothing."""
    tried = [a for a in evidence.attempts if (a.verb, a.phase) == ("apply", "rejoin")]
    return {a.host for a in tried if a.commands != 0 and a.exit not in (2, 3, 4)}
