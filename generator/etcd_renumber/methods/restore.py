"""The method `restore`: one database becomes the data of every member."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.method import Method, Stage
from etcd_renumber.phases import addresses, manual, restore, workers
from etcd_renumber.phases.cluster import CLUSTER
from etcd_renumber.phases.narrow import NARROW
from etcd_renumber.phases.preflight import PREFLIGHT
from etcd_renumber.phases.prepare import PREPARE


def describe_availability(size: int) -> str:
    """Describe what is available during the change."""
    return (
        "restore creates a new cluster from one database, and the API is down meanwhile. Use it if data is lost, or to "
        f"return to a snapshot. If {size // 2 + 1} of {size} hosts still have their data, another method loses "
        "nothing: rolling, or bridge if the addresses have already changed. "
        "Before you upgrade this cluster to etcd 3.6, upgrade every member to 3.5.26 or later."
    )


RESTORE = Method(
    name="restore",
    order=(
        Stage("prepare", "Check and prepare the members", state="No data has been replaced."),
        PREFLIGHT,
        workers.PREFLIGHT,
        replace(PREPARE, hosts="all members"),
        manual.CHECK_BALANCERS,  # before the outage, because it may have to wait for another team
        Stage(
            "restore",
            "Stop the control plane and restore etcd",
            state="The API may be down until this stage is complete.",
            question="Stop etcd and the API on all members?",
        ),
        restore.QUIESCE,
        addresses.REPLACE_WHILE_STOPPED,
        restore.RESTORE,
        restore.REOPEN,
        workers.MOVE,
        CLUSTER,
        Stage("verify", "Check what still uses the old addresses", state="etcd is restored."),
        manual.CHECK_REFERENCES,
        manual.CHECK_NETWORK,
        NARROW,
    ),
    describe_availability=describe_availability,
    health_checked_phases=(),
    keys=("accept_loss", "bump_revision"),
    same_cluster=False,
    allows_both_addresses=False,
    page="restore",
)
