"""The phase that follows the removal of an old address."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase

RELEASE = Phase(
    "release",
    template="member/release",
    hosts="moving members",
    description="Closes connections that still use {old}, may restart kubelet, and checks the cluster again.",
    commands=(
        Command("ip address del {old} dev lo"),
        Command("ss -Kt state established src {at_old}"),
        Command("systemctl restart kubelet"),
    ),
)

RELEASE_AFTER_RECONNECT = replace(
    RELEASE,
    description="Removes {old}, which reconnect has added, and closes the connections that still use it.",
    rollback="`bash reconnect.sh on`",
)
