"""Selects a range of the steps of a plan."""

from __future__ import annotations

from etcd_renumber.model.change import Change, PlanStep


def steps_between(change: Change, start: str, until: str) -> list[PlanStep]:
    """Return the steps from `start` to just before `until`. Raises ValueError if the plan has no such step.

    Both have the form "HOST PHASE" or "HOST ACTION". An empty string sets no limit.
    """
    names = [f"{step.host} {step.phase or step.action}" for step in change.order]
    first = names.index(start) if start else 0
    end = names.index(until, first) if until else len(names)
    return list(change.order[first:end])
