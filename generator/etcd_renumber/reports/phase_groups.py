"""The groups of phases that reports treat specially, by name. A new phase needs no entry here."""

from __future__ import annotations

from etcd_renumber.methods import ALL_ORDERS
from etcd_renumber.methods.whole_cluster import CONFIRMING_PHASE
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.finish import FINISH
from etcd_renumber.phases.preflight import PREFLIGHT
from etcd_renumber.phases.prepare import PREPARE
from etcd_renumber.phases.release import RELEASE
from etcd_renumber.phases.restore import QUIESCE

# Only release 0.2.0 has these phases. They are named here so that its evidence can still be reported.
FORMER_STOP = "stop"
FORMER_SNAPSHOT = "snapshot"
FORMER_START = "start"
FORMER_REJOIN = "rejoin"


def _checking_phases() -> set[str]:
    """Return the phases that only check: manual steps, and phases that have no commands and nothing to roll back."""
    phases = [step for method in ALL_ORDERS for step in method.all_steps() if isinstance(step, Phase)]
    # Several phases can have the same name, for example on members and on workers.
    changing = {phase.name for phase in phases if phase.commands}
    checking = {phase.name for phase in phases if phase.manual or phase.rollback == Phase.rollback}
    return checking - changing


# The timeline has one colour for each of these two groups, and a third one for all other phases.
CHECKS_AND_CLEANUP = frozenset({*_checking_phases(), RELEASE.name, FINISH.name})
PREPARATION = frozenset({PREPARE.name, QUIESCE.name, FORMER_STOP, FORMER_SNAPSHOT, FORMER_START})

# These phases may run on several hosts at the same time, even if the plan does not put them into a batch.
MAY_OVERLAP = frozenset({PREFLIGHT.name, QUIESCE.name, FORMER_STOP})
# Each host runs these right after its own previous step, without waiting for the rest of the batch.
STOP_A_TIMER = frozenset(CONFIRMING_PHASE.values())
