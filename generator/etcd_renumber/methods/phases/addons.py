"""The steps that add-ons need once per cluster, in a move of the whole cluster."""

from __future__ import annotations

from etcd_renumber.methods.method import Phase

WIDEN = Phase(
    "widen-addons",
    template="node/widen_addons",
    hosts="first member",
    description="Makes the add-ons accept both the old and the new addresses.",
    rollback="`bash runbook.sh undo widen-addons`",
    when=lambda topology: topology.prepares_addons,
)

APPROVE_CERTIFICATES = Phase(
    "approve-certificates",
    template="node/approve_certificates",
    hosts="first member",
    description="Approves the kubelets' requests for serving certificates with their new addresses.",
    when=lambda topology: topology.server_tls_bootstrap,
)

RESTORE = Phase(
    "restore-addons",
    template="node/restore_addons",
    hosts="first member",
    description="Removes the temporary settings of widen-addons.",
    rollback="`bash runbook.sh undo restore-addons`",
    when=WIDEN.when,
)
