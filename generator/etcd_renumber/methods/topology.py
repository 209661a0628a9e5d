"""The properties of a cluster, or of one host, that decide which phases and commands it needs."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Topology:
    """What differs from three kubeadm control plane nodes with the default mapping."""

    etcd_service: bool = False  # systemd runs etcd
    has_kubelet: bool = True
    external_etcd: bool = False  # no member has a kube-apiserver
    has_api_clients: bool = False  # the mapping lists kube-apiservers on other hosts
    may_have_load_balancer: bool = True  # false only if the facts show that no kubeconfig uses one
    one_address_at_a_time: bool = False  # `addresses: replace`
    updates_configmaps: bool = False  # `objects: kubeadm`
    narrows_certificates: bool = False  # `certificates: narrow`


Condition = Callable[[Topology], bool]


def always(topology: Topology) -> bool:
    """Return true for every topology."""
    return True
