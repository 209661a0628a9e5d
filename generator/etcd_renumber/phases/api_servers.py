"""The phases of kube-apiservers that connect to an external etcd."""

from __future__ import annotations

from etcd_renumber.model.method import Phase

PREFLIGHT = Phase(
    "preflight",
    template="api_server/preflight",
    hosts="api servers",
    description="Checks the API server and its connections to etcd. Changes nothing.",
)

WIDEN = Phase(
    "widen",
    template="api_server/widen",
    hosts="api servers",
    description="Adds the new addresses to --etcd-servers, and restarts this kube-apiserver.",
    rollback="`bash runbook.sh undo widen`, after the last `undo move`",
)

SWITCH = Phase(
    "switch",
    template="api_server/switch",
    hosts="api servers",
    description="Removes the old addresses from --etcd-servers, and restarts this kube-apiserver.",
    rollback="`bash runbook.sh undo switch`",
)

CLUSTER = Phase(
    "cluster",
    template="api_server/cluster",
    hosts="first api server",
    description="Writes the new addresses of etcd into the ConfigMap kubeadm-config.",
    rollback="`bash runbook.sh undo cluster`",
    when=lambda topology: topology.updates_configmaps,
)

CHECK_REFERENCES = Phase(
    "check-references",
    template="api_server/check_references",
    hosts="first api server",
    manual=True,
    has_instructions=True,
    description="Replace the old addresses of etcd with the new ones in the ConfigMap kubeadm-config.",
    rollback="Change them back.",
    when=lambda topology: not topology.updates_configmaps,
)
