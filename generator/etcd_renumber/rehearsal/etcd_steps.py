"""The steps of a whole-cluster move that can be rehearsed on fakes: those of etcd and the control plane."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace

from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.model.problem import Problem, Refused

PHASES = ("prepare", "move")
# The fakes have no network manager, so the rehearsal changes the addresses itself.
ACTIONS = {"add-address": "add", "remove-address": "remove"}


def reduce_to_etcd_steps(change: Change) -> Change:
    """Return the change with only the steps that fakes can run. Raises Refused if there is none."""
    if not change.cluster.mapping.moves_cluster:
        return change
    steps = []
    for step in change.member_steps_with():
        if step.phase in ACTIONS:
            steps.append(PlanStep(step.line, step.host, "address", action=ACTIONS[step.phase]))
        elif step.kind == "address" or step.phase in PHASES:
            steps.append(step)
    if not steps:
        fact = "only workers move, and none of their steps can be rehearsed without a Kubernetes cluster"
        raise Refused(Problem(fact, hint="use rehearse --control-plane", code="nothing-to-rehearse"))
    return replace(change, order=tuple(steps), method=replace(change.method, last_change="move"))


def skipped_steps(whole_change: Change, rehearsed: Change) -> list[PlanStep]:
    """Return the steps that the rehearsal leaves out, or replaces with a plain change of address."""
    rehearsed_steps = set(rehearsed.order)
    return [step for step in whole_change.order if step not in rehearsed_steps]


def describe_steps(steps: list[PlanStep]) -> str:
    """Return the steps by name, for example "switch (21, 23), finish (50-54)"."""
    numbers_by_name: dict[str, list[int]] = defaultdict(list)
    for step in steps:
        numbers_by_name[step.phase or step.action].append(step.line)
    return ", ".join(f"{name} ({_format_ranges(numbers)})" for name, numbers in numbers_by_name.items())


def _format_ranges(numbers: list[int]) -> str:
    present = set(numbers)
    starts = [number for number in numbers if number - 1 not in present]
    ends = [number for number in numbers if number + 1 not in present]
    return ", ".join(str(start) if start == end else f"{start}-{end}" for start, end in zip(starts, ends, strict=True))
