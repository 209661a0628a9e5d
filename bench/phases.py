"""Measures how long each phase takes on a host. Each method runs once, from `preflight` to its end."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from pathlib import Path

from harness.scenario import hosts, scenario
from harness.simulated_change import SimulatedChange, ca_pem

METHODS = ("rolling", "bridge", "restore")


def measured(method: str) -> dict[str, list[float]]:
    """Return the seconds of each phase on each of three hosts, in the order of the plan.

    `bridge` runs after a crash, and `restore` runs with quorum.
    """
    took: dict[str, list[float]] = {}
    with tempfile.TemporaryDirectory() as tmp:
        made = scenario(Path(tmp), hosts(3), ca_pem(), "3.5", method=method)
        with SimulatedChange(made, "3.5") as rig:
            if method == "bridge":
                rig.everybody_crashes()
            rig.follow_the_order()
            for phase, seconds in rig.took:
                took.setdefault(phase, []).append(seconds)
    return took


def table() -> Iterator[str]:
    """Yield a Markdown table with a row for each phase, from the fastest to the slowest of the three hosts."""
    yield "| method | phase | seconds a host |"
    yield "|---|---|---|"
    for method in METHODS:
        for phase, seconds in measured(method).items():
            yield f"| {method} | {phase} | {min(seconds):.1f} to {max(seconds):.1f} |"
