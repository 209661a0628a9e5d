"""The first phase on every member."""

from __future__ import annotations

from etcd_renumber.model.method import Phase

PREFLIGHT = Phase(
    "preflight",
    template="member/preflight",
    hosts="all members",
    description="Checks this host and the cluster, and lists references to the old addresses. Changes nothing.",
)
