"""Drives a change on a kubeadm lab cluster, and performs the manual steps where RUNBOOK.md lists them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path

from etcd_renumber.model.change import Change
from etcd_renumber.model.mapping import Member
from etcd_renumber.rehearsal import subnets
from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.kubeadm import manual_steps
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.lab.process import CommandResult


class KubeadmDriver(ChangeDriver):
    """The driver for a kubeadm cluster. That cluster has a pod network, which the runbooks leave to the operator."""

    def __init__(self, change: Change, folder: Path, cluster: LabCluster, non_members: Sequence[str] = ()) -> None:
        super().__init__(change, folder, cluster, subnets.prefix_length_of, non_members=non_members)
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

    def do_manual_step(self, host: str, phase: str) -> None:
        """Update DNS, the ConfigMaps or flannel, as the step requires."""
        if phase == "check-balancers":
            manual_steps.update_endpoint_name(self.cluster)
        elif self.change.topology.moves_cluster:
            # The phases of a whole-cluster move update the ConfigMaps and flannel themselves.
            return
        elif phase == "check-references":
            # With external etcd, this step runs on an API server, and covers all members.
            for member in [member for member in self.planned_members if member.name == host] or self.planned_members:
                self._update_configmaps(member)
        elif phase == "check-network":
            manual_steps.restart_flannel(self.cluster, host, str(self.member(host).old))

    def after_phase(self, host: str, phase: str, result: CommandResult) -> None:
        """Update the lab after a phase.

        The plan of an older release lists no manual steps. They are performed once the old address is released.
        """
        super().after_phase(host, phase, result)
        if phase in ("add-address", "remove-address"):
            self._announce_address(host, phase)
        if any(line.manual for line in self.change.order):
            return
        last_reopen = [line.host for line in self.change.order if line.phase == "reopen"][-1:]
        if phase == "release":
            self._update_after_move([self.member(host)])
        elif phase == "reopen" and [host] == last_reopen:
            self._update_after_move(self.planned_members)

    def _announce_address(self, host: str, phase: str) -> None:
        """Make the writers follow an address that a runbook has added or removed."""
        machine, node = self.cluster[host], self.change.cluster.nodes[host]
        if phase == "add-address":
            machine.on_address_added(machine.spec.network, self.interface(node.new))
        else:
            machine.on_address_removed(self.interface(node.old))

    def _update_after_move(self, members: Iterable[Member]) -> None:
        nodes = {node.name for node in self.cluster.spec.nodes}
        for member in members:
            if member.name in nodes and not member.stays:
                self._update_configmaps(member)
                self.do_manual_step(member.name, "check-network")

    def _update_configmaps(self, member: Member) -> None:
        if not member.stays:
            manual_steps.update_configmaps(self.cluster, str(member.old), str(member.new))
