"""Selects a range of the steps of a plan."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.change import Change, PlanStep


def steps_between(change: Change, start: str, until: str) -> Iterator[PlanStep]:
    """Yield the steps from `start` to just before `until`.

    Both have the form "HOST PHASE" or "HOST ACTION". An empty string sets no limit.
    """
    has_started = not start
    for step in change.order:
        name = f"{step.host} {step.phase or step.action}"
        if name == until:
            return
        has_started = has_started or name == start
        if has_started:
            yield step
