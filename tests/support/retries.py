"""Retries a step while its exit status shows that it has changed nothing."""

from __future__ import annotations

import time

from harness.simulated_change import SimulatedChange


def apply_with_retries(simulation: SimulatedChange, host: str, phase: str) -> None:
    """Apply a phase, and retry on exit status 3 as run.sh does.

    That status occurs while the API server of a rolled-back host is still starting.
    """
    deadline = time.monotonic() + 60
    while (result := simulation.runbook(host, "apply", phase)).exit == 3 and time.monotonic() < deadline:
        time.sleep(1)
    assert result.exit == 0, result.text
