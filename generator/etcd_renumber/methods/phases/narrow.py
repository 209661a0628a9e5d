"""The phase that removes old addresses from the certificates, with `certificates: narrow`."""

from __future__ import annotations

from etcd_renumber.methods.command import Command
from etcd_renumber.methods.method import Phase
from etcd_renumber.methods.phases.shared_commands import REISSUE_CERTIFICATES, stage_and_install

NARROW = Phase(
    "narrow",
    template="member/narrow",
    hosts="all members",
    description=(
        "Removes the old addresses from the certificates. Nothing restarts. "
        "Skip this step if an old address is still in use, for example by a load balancer."
    ),
    rollback="`bash runbook.sh undo narrow`",
    commands=(Command("cp -aL DIR/FILE {state}/"), Command("sync {state}/FILE"), *REISSUE_CERTIFICATES),
    undo_commands=stage_and_install("cat {state}/FILE"),
    when=lambda topology: topology.narrows_certificates,
)
