"""The method `bridge`: the addresses have already changed. NAT makes the old ones work, then the members move."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.methods import rolling
from etcd_renumber.model.method import Stage
from etcd_renumber.model.quorum import quorum_and_tolerance_of
from etcd_renumber.phases import manual, workers
from etcd_renumber.phases.cluster import CLUSTER
from etcd_renumber.phases.finish import FINISH
from etcd_renumber.phases.move import MOVE
from etcd_renumber.phases.narrow import NARROW
from etcd_renumber.phases.preflight import PREFLIGHT
from etcd_renumber.phases.prepare import PREPARE
from etcd_renumber.phases.reconnect import RECONNECT
from etcd_renumber.phases.release import RELEASE_AFTER_RECONNECT


def describe_availability(size: int) -> str:
    """Describe what is available during the change."""
    quorum, _ = quorum_and_tolerance_of(size)
    return f"etcd is down until `reconnect` is done on {quorum} of {size} hosts. {rolling.describe_availability(size)}"


FINISH_AFTER_RECONNECT = replace(
    FINISH,
    description=f"Switches reconnect.sh off. {FINISH.description}",
    rollback="`bash reconnect.sh on`",
)

BRIDGE = replace(
    rolling.ROLLING,
    name="bridge",
    order=(
        Stage("prepare", "Reconnect and prepare the members", state="No member has moved yet."),
        RECONNECT,
        manual.CHECK_NODES,
        PREFLIGHT,
        workers.PREFLIGHT,
        PREPARE,
        manual.CHECK_BALANCERS,
        Stage("move", "Move one member at a time", state="Some members may have moved.", question="Move the members?"),
        (MOVE, workers.MOVE, CLUSTER, manual.CHECK_REFERENCES, RELEASE_AFTER_RECONNECT, manual.CHECK_NETWORK),
        CLUSTER,
        Stage("verify", "Clean up and check the cluster", state="The members have moved."),
        FINISH_AFTER_RECONNECT,
        manual.CHECK_CLEANUP,
        NARROW,
    ),
    describe_availability=describe_availability,
    keys=("snapshots",),
    begins_down=True,
)
