"""Finds the evidence that is missing, and the evidence that contradicts itself or the plan."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Any

from etcd_renumber.methods import METHODS
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.change_json import servers_in
from etcd_renumber.reports.evidence.reader import Evidence, HostEvidence, PhaseRun
from etcd_renumber.reports.phase_groups import FORMER_REJOIN, MAY_OVERLAP, STOP_A_TIMER

# The lines of before.txt: "member 8e9e05c5 master1 https://192.0.2.1:2380" and "cluster cdf81819"
MEMBER = re.compile(r"^member ([0-9a-f]+) (\S+) (\S+)$", re.M)
CLUSTER = re.compile(r"^cluster ([0-9a-f]+)$", re.M)
# A line of the ticket block: digest 3f9a1c07be42, this folder sha256 9b1e...
TICKET_CHECKSUMS = re.compile(r"^digest (\S+), this folder sha256 (\S+)$", re.M)


def audit_evidence(change: dict[str, Any], evidence: Evidence, host_checksums: dict[str, str]) -> list[Problem]:
    """Return every problem of the evidence. `host_checksums` has the SHA-256 of each host's SHA256SUMS."""
    return [
        *evidence.problems,
        *_check_hosts(change, evidence),
        *_check_steps(change, evidence),
        *_check_run_ends(evidence),
        *_check_run_log(evidence),
        *_note_overrides(evidence),
        *_check_order(change, evidence),
        *_check_tickets(evidence, host_checksums),
        *_check_ids(change, evidence),
    ]


def attempts_of(change: dict[str, Any], step: dict[str, Any], evidence: Evidence) -> list[PhaseRun]:
    """Return each `apply` and `undo` of a step, in the order in which they began. The host `-` matches any host.

    If the plan has the same phase twice on a host, the runs up to the first successful `apply` belong to the first
    step.
    """
    host = step["host"]
    phase = step["phase"]
    attempts = [run for run in evidence.attempts_at(host, phase) if run.verb != "verify"]
    # In a move of the whole cluster no host has a phase twice, and the plan can have thousands of steps.
    if "nodes" in change:
        return attempts
    step_numbers = [other["line"] for other in change["order"] if (other["host"], other["phase"]) == (host, phase)]
    if len(step_numbers) == 1:
        return attempts
    first_step_end = next(
        (count for count, run in enumerate(attempts, 1) if run.verb == "apply" and run.exit == 0), len(attempts)
    )
    return attempts[:first_step_end] if step["line"] == step_numbers[0] else attempts[first_step_end:]


def last_successful_apply(attempts: list[PhaseRun]) -> PhaseRun | None:
    """Return the newest successful `apply`, unless it was rolled back."""
    applied: PhaseRun | None = None
    for run in attempts:
        if run.exit == 0:
            applied = run if run.verb == "apply" else None
    return applied


def parse_member_list(text: str) -> tuple[str, list[tuple[str, str, str]]]:
    """Return the cluster ID, and the name, ID and peer URL of each member, from a text such as before.txt."""
    cluster = CLUSTER.search(text)
    members = sorted((name, member_id, url) for member_id, name, url in MEMBER.findall(text))
    return cluster[1] if cluster else "", members


def state_after(host: HostEvidence) -> str:
    """Return the host's record of the cluster after the change, from its ticket block."""
    return _ticket_lines(host, "after:")


def _ticket_lines(host: HostEvidence, prefix: str) -> str:
    """Return the lines of the ticket block that begin with this prefix, without the prefix."""
    return "\n".join(line.removeprefix(prefix).strip() for line in host.ticket.splitlines() if line.startswith(prefix))


def state_before(host: HostEvidence) -> str:
    """Return the host's record of the cluster before the change, from before.txt or else from its ticket block."""
    return host.before or _ticket_lines(host, "before:")


def _check_hosts(change: dict[str, Any], evidence: Evidence) -> Iterator[Problem]:
    hosts_with_runs = {host.host for host in evidence.hosts if host.attempts}
    mapping = change["mapping"]
    for host in [*servers_in(change), *mapping.get("workers", []), *mapping.get("apiservers", [])]:
        if host["name"] not in hosts_with_runs:
            fact = f"there is no evidence from {host['name']}"
            yield Problem(fact, hint="run `bash run.sh collect`", code="host-without-evidence")


def _check_steps(change: dict[str, Any], evidence: Evidence) -> Iterator[Problem]:
    """Report each step without a successful run. An address change is recorded only if it went through run.sh."""
    last_events = {
        (logged.line, logged.host): logged.event
        for logged in evidence.entries
        if logged.event in ("end", "undo-end") and logged.exit == 0
    }
    for step in change["order"]:
        label = f"step {step['line']}, {step['host']}: {step['phase'] or step['action']}"
        event = last_events.get((step["line"], step["host"]))
        attempts = attempts_of(change, step, evidence)
        # run.sh reverses an address step or a manual step without a run on the host.
        is_reversed = event == "undo-end" and (step["kind"] == "address" or step.get("manual"))
        if is_reversed or (step["kind"] == "phase" and last_successful_apply(attempts) is None):
            yield Problem(f"{label}: no successful run is recorded, or it was rolled back", code="step-not-completed")
        elif step["kind"] == "address" and event is None:
            yield Problem(
                f"{label}: there is no record that it was done", severity="note", code="address-step-not-recorded"
            )


def _check_run_ends(evidence: Evidence) -> Iterator[Problem]:
    for run in evidence.attempts:
        if run.exit is None:
            fact = f"{run.host}: {run.verb} {run.phase} started at {run.began} and has no recorded end"
            # A host's lock admits one run at a time, so a later one proves that this one is over.
            later = [other for other in evidence.attempts_at(run.host, run.phase) if other.began > run.began]
            if any(other.exit == 0 and other.verb in ("apply", "undo") for other in later):
                hint = "it was killed, and a later run completed the phase or rolled it back"
                yield Problem(fact, hint=hint, severity="note", code="run-without-end")
            else:
                yield Problem(fact, hint="it was killed or is still running", code="run-without-end")
        elif run.ended and run.seconds < 0:
            fact = f"{run.host}: {run.verb} {run.phase} ended at {run.ended}, before it started at {run.began}"
            yield Problem(fact, code="run-ends-before-start")


def _check_run_log(evidence: Evidence) -> Iterator[Problem]:
    """Report steps that succeeded in run.sh's log but not on the host, and steps that were confirmed or skipped."""
    for logged in evidence.entries:
        label = f"step {logged.line}, {logged.host}"
        is_phase = logged.what not in ("add", "remove", "replace")
        succeeded = any(run.verb == "apply" and run.exit == 0 for run in evidence.attempts_at(logged.host, logged.what))
        if logged.event == "end" and logged.exit == 0 and is_phase and not succeeded:
            fact = f"{label}: run.sh recorded {logged.what} as successful, but the host has no such run"
            yield Problem(fact, code="run-missing-on-host")
        if logged.event == "confirmed":
            fact = f"{label}: {logged.by} confirmed {logged.what}, which the host could not check"
            yield Problem(fact, severity="note", code="step-confirmed")
        if logged.event == "undo-confirmed":
            fact = f"{label}: {logged.by} confirmed the rollback of {logged.what}, which the host could not check"
            yield Problem(fact, severity="note", code="rollback-confirmed")
        if logged.event == "passed":
            yield Problem(
                f"{logged.by} skipped {label}: {logged.what}",
                severity="note",
                code="step-skipped",
            )


def _note_overrides(evidence: Evidence) -> Iterator[Problem]:
    """Yield a note for each check that the operator overrode on a host, unless run.sh has recorded it."""
    recorded = {(logged.host, logged.what) for logged in evidence.entries if logged.event == "confirmed"}
    for run in evidence.attempts:
        for reference in run.allowed:
            fact = f"{run.host}: in {run.verb} {run.phase}, {run.by} allowed a reference to an old address: {reference}"
            yield Problem(fact, hint="check that it has been updated since", severity="note", code="reference-allowed")
        if run.confirmed and not run.allowed and (run.host, run.phase) not in recorded:
            fact = f"{run.host}: {run.verb} {run.phase} passed only with --confirm or --allow-reference ({run.by})"
            yield Problem(fact, severity="note", code="step-confirmed")


def _check_order(change: dict[str, Any], evidence: Evidence) -> Iterator[Problem]:
    """Yield each step that started before the previous batch had ended. The steps of one batch may overlap."""
    for earlier_batch, later_batch in pairwise(_completed_batches(change, evidence)):
        slowest = max(earlier_batch, key=lambda completed: completed[1].ended)
        by_host = {run.host: (number, run) for number, run in earlier_batch}
        for number, run in later_batch:
            previous_number, previous = by_host.get(run.host, slowest) if run.phase in STOP_A_TIMER else slowest
            if run.began >= previous.ended or (run.phase == previous.phase and run.phase in MAY_OVERLAP):
                continue
            fact = (
                f"step {number} ({run.phase} on {run.host}) started at {run.began}, before step {previous_number} ended"
            )
            hint = "the clocks of the two hosts differ, or the steps were run out of order"
            yield Problem(fact, hint=hint, code="steps-out-of-order")


def _completed_batches(change: dict[str, Any], evidence: Evidence) -> list[list[tuple[int, PhaseRun]]]:
    """Return the number and the first successful run of each completed step, grouped by batch."""
    batches: dict[int, list[tuple[int, PhaseRun]]] = {}
    for step in change["order"]:
        for run in attempts_of(change, step, evidence):
            if run.verb == "apply" and run.exit == 0 and run.ended:
                # A batch is identified by the number of its first step. A step outside a batch forms its own.
                batches.setdefault(step.get("batch") or step["line"], []).append((step["line"], run))
                break
    return list(batches.values())


def _check_tickets(evidence: Evidence, host_checksums: dict[str, str]) -> Iterator[Problem]:
    for host in evidence.hosts:
        for digest, checksum in TICKET_CHECKSUMS.findall(host.ticket):
            if digest != evidence.digest:
                yield Problem(f"{host.host}: finish was run for another plan, {digest}", code="finish-of-other-plan")
            if checksum != host_checksums.get(host.host):
                fact = (
                    f"{host.host}: the folder on the host has the checksum {checksum}, "
                    f"which differs from hosts/{host.host}"
                )
                yield Problem(fact, code="host-folder-differs")


def _check_ids(change: dict[str, Any], evidence: Evidence) -> Iterator[Problem]:
    """Check that all hosts report the same members, and that a method which keeps the cluster has kept its IDs.

    Only a member that was added again by `rejoin` may have a new ID.
    """
    lists_before = [parse_member_list(state_before(host)) for host in evidence.hosts if state_before(host)]
    lists_after = {host.host: parse_member_list(state_after(host)) for host in evidence.hosts if state_after(host)}
    if not lists_after:
        return
    first_host = next(iter(lists_after))
    for name, member_list in lists_after.items():
        if member_list != lists_after[first_host]:
            fact = f"{name} and {first_host} have different member lists after the change"
            yield Problem(fact, code="member-lists-differ")
    if not lists_before or not METHODS[change["mapping"]["method"]].same_cluster:
        return
    old_cluster_id, old_members = lists_before[0]
    new_cluster_id, new_members = lists_after[first_host]
    old_ids = {(name, member_id) for name, member_id, _ in old_members}
    with_new_id = [name for name, member_id, _ in new_members if (name, member_id) not in old_ids]
    has_same_names = [name for name, _, _ in old_members] == [name for name, _, _ in new_members]
    # bridge keeps the data of a majority, so fewer than half of the members can have rejoined.
    is_minority = 2 * len(with_new_id) < len(old_members)
    have_rejoined = set(with_new_id) <= _rejoined_hosts(evidence)
    if not (old_cluster_id == new_cluster_id and has_same_names and is_minority and have_rejoined):
        yield Problem("the cluster ID or the member IDs have changed", code="ids-changed")
        return
    for name in with_new_id:
        fact = f"{name} has a new member ID, because rejoin added it as a new member"
        yield Problem(fact, severity="note", code="member-rejoined")


def _rejoined_hosts(evidence: Evidence) -> set[str]:
    """Return the hosts whose `rejoin` may have added a new member.

    That excludes runs that were refused (exit status 2 to 4), and runs that are known to have run no command.
    """
    runs = [run for run in evidence.attempts if (run.verb, run.phase) == ("apply", FORMER_REJOIN)]
    return {run.host for run in runs if run.commands != 0 and run.exit not in (2, 3, 4)}
