"""The method `rolling`: one member moves at a time, and the cluster stays up."""

from __future__ import annotations

from etcd_renumber.model.method import Method, Stage
from etcd_renumber.model.quorum import quorum_and_tolerance_of
from etcd_renumber.phases import addresses, api_servers, manual, workers
from etcd_renumber.phases.cluster import CLUSTER
from etcd_renumber.phases.finish import FINISH
from etcd_renumber.phases.move import LEAVE, MOVE, MOVE_AFTER_LEAVE
from etcd_renumber.phases.narrow import NARROW
from etcd_renumber.phases.preflight import PREFLIGHT
from etcd_renumber.phases.prepare import PREPARE
from etcd_renumber.phases.release import RELEASE

# These apply to a cluster of one or two members with the default election timeout.
RESTART_DURATION = "3 to 5 s"
WRITE_PAUSE_DURATION = "4 to 5 s"


def describe_availability(size: int) -> str:
    """Describe what is available during the change."""
    _, failures = quorum_and_tolerance_of(size)
    if failures == 0:
        return (
            f"Each restart loses quorum: writes stop for {WRITE_PAUSE_DURATION} in each `move`. "
            "Nothing else may fail meanwhile."
        )
    others = "no other member may be down" if failures == 1 else f"{failures - 1} more may be down"
    return f"etcd continues to accept writes. The member that moves is down for some seconds; meanwhile {others}."


ROLLING = Method(
    name="rolling",
    order=(
        Stage("prepare", "Check the cluster and prepare the members", state="No member has moved yet."),
        PREFLIGHT,
        workers.PREFLIGHT,
        api_servers.PREFLIGHT,
        PREPARE,
        addresses.ADD,
        manual.CHECK_BALANCERS,
        api_servers.WIDEN,
        Stage("move", "Move one member at a time", state="Some members may have moved.", question="Move the members?"),
        (
            LEAVE,
            addresses.REPLACE,
            MOVE_AFTER_LEAVE,
            MOVE,
            workers.MOVE,
            CLUSTER,
            manual.CHECK_REFERENCES,
            addresses.REMOVE,
            RELEASE,
            manual.CHECK_NETWORK,
        ),
        api_servers.SWITCH,
        api_servers.CLUSTER,
        api_servers.CHECK_REFERENCES,
        CLUSTER,
        Stage("verify", "Clean up and check the cluster", state="The members have moved."),
        FINISH,
        NARROW,
    ),
    describe_availability=describe_availability,
    health_checked_phases=("leave", "move"),
    last_change="move",
    keys=("addresses", "snapshots"),
    keeps_quorum=True,
)
