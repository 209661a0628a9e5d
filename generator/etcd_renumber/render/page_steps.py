"""The numbered table of RUNBOOK.md."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.model.method import Action, Phase
from etcd_renumber.phases.prepare import PREPARE
from etcd_renumber.phases.release import RELEASE
from etcd_renumber.render.markdown import code
from etcd_renumber.render.step_text import fill, snapshot_hosts

MAX_WORKER_ROWS = 3  # more consecutive workers than this share one row
SNAPSHOT_NOTE = " Also takes an etcd snapshot. **Copy `before.db` from the state directory to a safe place.**"


def step_rows(change: Change, stage: Sequence[PlanStep]) -> Iterator[list[str]]:
    """Yield the cells of each row: step, host, description, command and rollback."""
    workers = {worker.name: worker for worker in change.cluster.mapping.workers}
    for (is_worker, _), group in groupby(stage, lambda line: (line.host in workers, line.phase)):
        lines = list(group)
        if is_worker and len(lines) > MAX_WORKER_ROWS:
            members = {workers[line.host].calls for line in lines}
            hosts = f"each of the {len(lines)} workers" + (f" of {members.pop()}" if len(members) == 1 else "")
            yield [step_range(lines), hosts, *_cells(change, lines[0])]
        else:
            yield from ([str(line.line), line.host, *_cells(change, line)] for line in lines)


def step_range(lines: Sequence[PlanStep]) -> str:
    """Return the numbers of consecutive steps, such as "6" or "9 to 13"."""
    return str(lines[0].line) if len(lines) == 1 else f"{lines[0].line} to {lines[-1].line}"


def _cells(change: Change, line: PlanStep) -> list[str]:
    step = change.step(line)
    description, rollback = (fill(text, change, line.host) for text in (step.description, step.rollback))
    if isinstance(step, Action):
        return [description, _address_command(change, line, step), rollback]
    if step.manual:
        return [describe_manual_step(step, description), f"Then: {code(line.command)}", rollback]
    if step.name == PREPARE.name and takes_snapshot(change, line.host):
        description += SNAPSHOT_NOTE
    if step.name == RELEASE.name and not change.topology.external_etcd:
        description += " If it takes more than 30 s, see [If a step fails](#if-a-step-fails)."
    return [description, code(line.command), rollback]


def describe_manual_step(phase: Phase, description: str) -> str:
    """Return the description of a manual step, with a link to its instructions if the page has any."""
    link = f" [How](#manual-step-{phase.name})" if phase.has_instructions else ""
    return f"**Manual.** {description}{link}"


def _address_command(change: Change, line: PlanStep, action: Action) -> str:
    mapping = change.cluster.mapping
    by_hand = code(fill(action.command, change, line.host))
    if not mapping.address_command:
        return by_hand
    arguments = fill(f"{{host}} {action.name} {{old}} {{new}}", change, line.host)
    automatic = code(" ".join((*mapping.address_command.split(), arguments)))
    return f"By hand: {by_hand}<br>run.sh runs this on its own machine instead: {automatic}"


def takes_snapshot(change: Change, host: str) -> bool:
    """Return whether this member's `prepare` takes a snapshot."""
    member = next(member for member in change.cluster.mapping.servers if member.name == host)
    return snapshot_hosts(change, member)[:1] == [host]
