"""A change on a lab cluster. The lab performs the manual steps of RUNBOOK.md at the places that the page gives."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path

from etcd_renumber.model.change import Change, Member
from etcd_renumber_rehearsal import subnets
from etcd_renumber_rehearsal.kubeadm import manual_steps
from etcd_renumber_rehearsal.kubeadm.cluster import Cluster
from etcd_renumber_rehearsal.replica import Replica
from etcd_renumber_rehearsal.testbed.process import Ran


class ClusterReplica(Replica):
    """A replica with a pod network, which the runbooks leave to the operator."""

    def __init__(self, change: Change, folder: Path, cluster: Cluster, workers: Sequence[str] = ()) -> None:
        super().__init__(change, folder, cluster, subnets.bits, workers=workers)
        self.cluster = cluster

    def add_new(self, host: str) -> None:
        """Add the new address to the node, to its configuration and to the load balancers."""
        self._change_address(host, "add")

    def remove_old(self, host: str) -> None:
        """Remove the old address from the same places."""
        self._change_address(host, "remove")

    def _change_address(self, host: str, action: str) -> None:
        member = self.member(host)
        manual_steps.change_address(self.cluster, host, action, str(member.old), str(member.new))

    def person(self, host: str, action: str) -> None:
        """Change an address. While the cluster is up, kube-proxy leaves an old address before it is removed."""
        if action == "remove":
            self._repoint_kube_proxy([self.member(host)])
        super().person(host, action)

    def heard(self, host: str, phase: str, ran: Ran) -> None:
        """After a phase has succeeded, restart kube-proxy and flannel if RUNBOOK.md says so."""
        super().heard(host, phase, ran)
        last_reopen = [line.host for line in self.change.order if line.phase == "reopen"][-1:]
        if phase == "release":
            self._follow([self.member(host)])
        elif phase == "reopen" and [host] == last_reopen:
            self._follow(self.roster)

    def _follow(self, members: Iterable[Member]) -> None:
        nodes = {node.name for node in self.cluster.spec.nodes}
        moved = [member for member in members if member.name in nodes and not member.stays]
        self._repoint_kube_proxy(moved)
        for member in moved:
            manual_steps.restart_flannel(self.cluster, member.name)

    def _repoint_kube_proxy(self, members: Iterable[Member]) -> None:
        for member in members:
            manual_steps.repoint_kube_proxy(self.cluster, str(member.old), str(member.new))
