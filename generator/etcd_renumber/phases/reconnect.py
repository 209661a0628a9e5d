"""The first phase of the method `bridge`."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase

RECONNECT = Phase(
    "reconnect",
    template="member/reconnect",
    hosts="all members",
    description=(
        "Runs reconnect.sh, unless the cluster is already back. It redirects the old addresses to the new ones with "
        "routes and NAT, and restarts kubelet. It changes no file."
    ),
    rollback="`bash reconnect.sh off`, but only just before the host gets its old address back.",
    commands=(Command("bash FOLDER/reconnect.sh on >{state}/reconnect.txt"),),
)
