"""Lines that are tried again while they say that nothing was changed yet."""

from __future__ import annotations

import time

from harness.simulated_change import Rig


def apply_patiently(rig: Rig, host: str, phase: str) -> None:
    """As run.sh does: exit 3 while the API of a host that went back is not there again."""
    until = time.monotonic() + 60
    while (ran := rig.runbook(host, "apply", phase)).exit == 3 and time.monotonic() < until:
        time.sleep(1)
    assert ran.exit == 0, ran.text
