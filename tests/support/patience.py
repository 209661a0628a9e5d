"""Retries a step while its exit status shows that it has changed nothing."""

from __future__ import annotations

import time

from harness.simulated_change import SimulatedChange


def apply_patiently(rig: SimulatedChange, host: str, phase: str) -> None:
    """Apply a phase, and retry on exit status 3 as run.sh does.

    That status occurs while the API server of a rolled-back host is still starting.
    """
    until = time.monotonic() + 60
    while (ran := rig.runbook(host, "apply", phase)).exit == 3 and time.monotonic() < until:
        time.sleep(1)
    assert ran.exit == 0, ran.text
