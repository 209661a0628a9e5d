"""Measures how long each phase takes on a host. Each method runs once, from `preflight` to its end."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from pathlib import Path

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem

METHODS = ("rolling", "bridge", "restore")


def measure(method: str) -> dict[str, list[float]]:
    """Return the seconds of each phase on each of three hosts, in the order of the plan.

    `bridge` runs after a crash, and `restore` runs with quorum.
    """
    durations: dict[str, list[float]] = {}
    with tempfile.TemporaryDirectory() as tmp:
        scenario = make_scenario(Path(tmp), hosts(3), ca_pem(), "3.5", method=method)
        with SimulatedChange(scenario, "3.5") as simulation:
            if method == "bridge":
                simulation.crash_all()
            simulation.run_plan()
            for phase, seconds in simulation.durations:
                durations.setdefault(phase, []).append(seconds)
    return durations


def table() -> Iterator[str]:
    """Yield a Markdown table with a row for each phase, from the fastest to the slowest of the three hosts."""
    yield "| method | phase | seconds per host |"
    yield "|---|---|---|"
    for method in METHODS:
        for phase, seconds in measure(method).items():
            yield f"| {method} | {phase} | {min(seconds):.1f} to {max(seconds):.1f} |"
