"""The phase that updates kubeadm's ConfigMaps, with `objects: kubeadm`."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import KUBECTL, Command
from etcd_renumber.model.method import Phase

REPLACE_CONFIGMAPS = (
    Command("install -d -m 0700 {state}/configmaps"),
    Command(KUBECTL + " replace --validate=false --filename={state}/configmaps/FILE.new"),
)
REWRITE = (
    *REPLACE_CONFIGMAPS,
    Command(KUBECTL + " rollout restart daemonset/kube-proxy --namespace=kube-system"),
    Command("rm {state}/configmaps/kube-proxy.json.new"),
)

CLUSTER = Phase(
    "cluster",
    template="member/cluster",
    hosts="first member",
    needs_kubectl=True,
    description=(
        "Writes the new address of each member that has moved into kubeadm's ConfigMaps. "
        "Restarts kube-proxy if its ConfigMap has changed."
    ),
    rollback="`bash runbook.sh undo cluster`, once all old addresses are back",
    commands=REWRITE,
    undo_commands=(*REWRITE, Command("rm -r {state}/configmaps")),
    when=lambda topology: topology.updates_configmaps and not topology.external_etcd,
)
