"""The roles of a host: etcd member, control plane and Kubernetes node."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Roles:
    """What runs on a host. Every host of the control plane is a node too."""

    member: bool  # etcd
    control_plane: bool  # kube-apiserver and the controllers
    node: bool  # a kubelet that belongs to the cluster

    @property
    def server(self) -> bool:
        """Whether the host runs etcd or kube-apiserver. Such a host has its own folder in hosts/."""
        return self.member or self.control_plane

    @property
    def title(self) -> str:
        """The name of these roles in tables."""
        if self.control_plane:
            return "control plane" if self.member else "control plane without etcd"
        if self.member:
            return "worker with etcd" if self.node else "etcd"
        return "worker"


STACKED = Roles(member=True, control_plane=True, node=True)
WORKER = Roles(member=False, control_plane=False, node=True)
ETCD_ONLY = Roles(member=True, control_plane=False, node=False)
