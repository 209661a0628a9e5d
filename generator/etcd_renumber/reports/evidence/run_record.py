"""Builds the `Run` of a real change from its evidence. Each step is represented by one of its attempts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from etcd_renumber.model.problem import Problem
from etcd_renumber.model.run import MappedMember, RegisteredMember, Run, StepRecord
from etcd_renumber.reports.evidence.audit import (
    attempts_of,
    last_successful_apply,
    parse_member_list,
    state_after,
    state_before,
)
from etcd_renumber.reports.evidence.journal import seconds_between
from etcd_renumber.reports.evidence.reader import Evidence, PhaseRun, RunLogEntry


def build_change_run(change: dict[str, Any], evidence: Evidence, folder_sha256: str, problems: list[Problem]) -> Run:
    """Return the record of a change. `change` is the content of its change.json.

    Times come from the hosts' own clocks. `at` counts from the start of the first step.
    """
    steps = [*_step_records(change, evidence)]
    began = min((step.began for step in steps if step.began), default="")
    ends = [seconds_between(began, step.began) + step.seconds for step in steps if step.began]
    id_before, before = _first_member_list(map(state_before, evidence.hosts))
    id_after, after = _first_member_list(map(state_after, evidence.hosts))
    members = [
        MappedMember(member["name"], member["old"], member["new"], member["old"] == member["new"])
        for member in change["members"]
    ]
    mapping = change["mapping"]
    return Run(
        kind="change",
        cluster=mapping["cluster"],
        change=mapping["change"],
        method=mapping["method"],
        digest=evidence.digest,
        folder_sha256=folder_sha256,
        began=began,
        seconds=max(ends, default=0.0),
        faults=tuple(str(problem) for problem in problems if problem.severity != "note"),
        members=tuple(members),
        lines=tuple(replace(step, at=seconds_between(began, step.began)) for step in steps),
        before=before,
        after=after,
        cluster_ids=(id_before, id_after),
    )


def _step_records(change: dict[str, Any], evidence: Evidence) -> Iterator[StepRecord]:
    for step in change["order"]:
        if step["kind"] == "address":
            yield _address_record(step, [logged for logged in evidence.entries if logged.line == step["line"]])
        else:
            yield _phase_record(step, attempts_of(change, step, evidence))


def _address_record(step: dict[str, Any], entries: list[RunLogEntry]) -> StepRecord:
    """Return the record of an address change. It has evidence only if it went through run.sh."""
    begun = next((logged for logged in entries if logged.event == "begin"), None)
    ended = next((logged for logged in entries if logged.event == "end" and logged.exit == 0), None)
    record = StepRecord(step["line"], step["host"], "address", step["action"], at=0.0, seconds=0.0, exit=-1, tries=0)
    if not begun or not ended:
        return record
    last_event = [logged.event for logged in entries if logged.event in ("end", "undo-end") and logged.exit == 0][-1]
    note = "rolled back" if last_event == "undo-end" else ""
    return replace(
        record, by=begun.by, began=begun.at, seconds=seconds_between(begun.at, ended.at), exit=0, tries=1, note=note
    )


def _phase_record(step: dict[str, Any], attempts: list[PhaseRun]) -> StepRecord:
    """Return the record of a phase. It shows the run that did the work, not a later one that had nothing to do."""
    applies = [run for run in attempts if run.verb == "apply"]
    if not applies:
        return StepRecord(
            step["line"], step["host"], "phase", step["phase"], at=0.0, seconds=0.0, exit=-1, note="not run", tries=0
        )
    successful = last_successful_apply(attempts)
    if successful:
        with_commands = [run for run in applies if run.exit == 0 and run.commands > 0]
        shown = with_commands[-1] if with_commands else successful
    else:
        shown = applies[-1]
    return StepRecord(
        step["line"],
        shown.host,
        "phase",
        step["phase"],
        at=0.0,
        seconds=shown.seconds,
        exit=-1 if shown.exit is None else shown.exit,
        by=shown.by,
        began=shown.began,
        commands=shown.commands,
        tries=len(applies),
        note="rolled back" if shown.exit == 0 and not successful else "",
    )


def _first_member_list(states: Iterable[str]) -> tuple[str, tuple[RegisteredMember, ...]]:
    """Return the cluster ID and the members, according to the first host that recorded them."""
    cluster_id, members = parse_member_list(next((state for state in states if state), ""))
    return cluster_id, tuple(RegisteredMember(name, member_id, peer_url, "") for name, member_id, peer_url in members)
