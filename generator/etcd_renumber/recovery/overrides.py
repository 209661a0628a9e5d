"""The options with which the operator overrides a check of a recovery. They are passed on to run.sh."""

from __future__ import annotations

import re
from dataclasses import dataclass

from etcd_renumber.methods.recover import RECOVER, RECOVER_OBJECTS
from etcd_renumber.phases import webhooks
from etcd_renumber.recovery.folders import Recovery, RunEvent, read_events

PHASE_NAMES = tuple(dict.fromkeys(step.name for method in (RECOVER, RECOVER_OBJECTS) for step in method.all_steps()))
# Example: 14
STEP_NUMBER = re.compile(r"[1-9][0-9]*")
# The IDs that run.sh accepts. A mapping allows fewer characters. Example: pod:monitoring/agent-x7k2p
PRINTED_ID = re.compile(r"[a-z][^$%\s\x00-\x1f\x7f]*")
# The exit status of a step that is not ready or not confirmed.
EXIT_NOT_READY = 3


@dataclass(frozen=True)
class Overrides:
    """The values of --allow-reference and --confirm."""

    allowed_references: tuple[str, ...] = ()
    confirmations: tuple[str, ...] = ()

    def options_for(self, recovery: Recovery) -> list[str]:
        """Return the options for this recovery's run.sh, which accepts a confirmation only by the step's number."""
        options = []
        for reference in self.allowed_references:
            options += ["--allow-reference", reference]
        for step, phase in enumerate(recovery.phases, start=1):
            # In another recovery, the same number is another step.
            if phase in self.confirmations or (str(step) in self.confirmations and _has_stopped_at(recovery, step)):
                options += ["--confirm", str(step)]
        return options


def step_that_needs_consent(recovery: Recovery) -> int | None:
    """Return the step at which run.sh has just stopped, if that step asks to relax a webhook."""
    try:
        ends = [event for event in read_events(recovery) if event.name == "end"]
    except FileNotFoundError:
        return None
    for step, phase in enumerate(recovery.phases, start=1):
        is_latest = ends[-1:] == [RunEvent("end", step, EXIT_NOT_READY)]
        if is_latest and phase in (webhooks.RELAX.name, webhooks.RESTORE.name):
            return step
    return None


def _has_stopped_at(recovery: Recovery, step: int) -> bool:
    try:
        return RunEvent("end", step, EXIT_NOT_READY) in read_events(recovery)
    except FileNotFoundError:
        return False
