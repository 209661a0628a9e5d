"""The phase that cleans up after the last move."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.shared_commands import ADD_ROUTES, REMOVE_ROUTE

FINISH = Phase(
    "finish",
    template="member/finish",
    hosts="all members",
    description=(
        "Removes the temporary routes and prints a summary for the ticket. "
        "If it prints KEPT for a route, make that route permanent."
    ),
    commands=(
        *ADD_ROUTES,
        REMOVE_ROUTE,
        Command("ip route ADD ROUTE proto 147"),
        Command("bash FOLDER/reconnect.sh off"),
    ),
)
