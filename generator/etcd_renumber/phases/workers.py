"""The phases of workers whose kubelet connects to a member by its old address."""

from __future__ import annotations

from etcd_renumber.model.method import Phase

PREFLIGHT = Phase(
    "preflight",
    template="worker/preflight",
    hosts="workers",
    description="Checks the worker, and lists references to the old addresses. Changes nothing.",
)

MOVE = Phase(
    "move",
    template="worker/move",
    hosts="workers",
    description="Points kubelet to the new address of its control plane node, and restarts it. Pods keep running.",
    rollback="`bash runbook.sh undo move`",
)
