"""The part of a move of the whole cluster that can be rehearsed on fakes: that of etcd and the control plane."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace

from etcd_renumber.model.change import Change, Line
from etcd_renumber.model.problem import Problem, Refused

PHASES = ("prepare", "move")
# The fakes have no network manager, so the rehearsal changes the addresses itself.
ACTIONS = {"add-address": "add", "remove-address": "remove"}


def etcd_steps(change: Change) -> Change:
    """Return the change with only the steps that fakes can run. Raises Refused if there is none."""
    mapping = change.cluster.mapping
    if not mapping.moves_cluster:
        return change
    order = []
    for line in change.order_with():
        if line.phase in ACTIONS:
            order.append(Line(line.line, line.host, "address", action=ACTIONS[line.phase]))
        elif line.kind == "address" or line.phase in PHASES:
            order.append(line)
    if not order:
        fact = "only workers move, and none of their steps can be rehearsed without a Kubernetes cluster"
        raise Refused(Problem(fact, hint="use rehearse --control-plane", code="nothing-to-rehearse"))
    return replace(change, order=tuple(order), method=replace(change.method, last_change="move"))


def skipped_steps(whole: Change, rehearsed: Change) -> list[Line]:
    """Return the steps that the rehearsal leaves out, or replaces with a plain change of address."""
    same = set(rehearsed.order)
    return [line for line in whole.order if line not in same]


def describe(lines: list[Line]) -> str:
    """Return the steps by name, for example "switch (21, 23), finish (50-54)"."""
    numbers: dict[str, list[int]] = defaultdict(list)
    for line in lines:
        numbers[line.phase or line.action].append(line.line)
    return ", ".join(f"{name} ({_ranges(found)})" for name, found in numbers.items())


def _ranges(numbers: list[int]) -> str:
    present = set(numbers)
    starts, ends = ([number for number in numbers if number + step not in present] for step in (-1, 1))
    return ", ".join(str(start) if start == end else f"{start}-{end}" for start, end in zip(starts, ends, strict=True))
