"""The first phase of the method `bridge`."""

from __future__ import annotations

from etcd_renumber.methods.command import Command
from etcd_renumber.methods.method import Phase

RECONNECT = Phase(
    "reconnect",
    template="member/reconnect",
    hosts="all members",
    description="Makes the old addresses work again over the new ones, with routes and NAT. Changes no file.",
    rollback="None: without it, the cluster is down again.",
    commands=(Command("bash FOLDER/reconnect.sh on >{state}/reconnect.txt"),),
)
