"""The phase that removes old addresses from the certificates, with `certificates: narrow`."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.shared_commands import REISSUE_CERTIFICATES, stage_and_install

NARROW = Phase(
    "narrow",
    template="member/narrow",
    hosts="all servers",
    description=(
        "Removes the old addresses from the certificates. Nothing restarts. "
        "Skip this step if an old address is still in use, for example by a load balancer."
    ),
    rollback="`bash runbook.sh undo narrow`",
    commands=(Command("cp -aL DIR/FILE {state}/"), Command("sync {state}/FILE"), *REISSUE_CERTIFICATES),
    undo_commands=stage_and_install("cat {state}/FILE"),
    when=lambda topology: topology.narrows_certificates,
)
