"""The properties of a cluster, or of one host, that decide which phases and commands it needs."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from etcd_renumber.model.endpoint_drivers import EndpointDriver, EndpointKind, drivers_of
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.roles import STACKED, Roles


@dataclass(frozen=True)
class Topology:
    """The properties on which phases and commands can depend.

    The defaults are those of three kubeadm control plane nodes with the default mapping.
    A condition can read any key of the mapping, as in `when=lambda topology: topology.mapping.hosts_file`.
    Add a field only for a property that is derived from the facts.
    """

    mapping: Mapping
    roles: Roles = STACKED  # of one host
    is_stacked: bool = True  # etcd and kube-apiserver run on the same hosts
    etcd_service: bool = False  # systemd runs etcd
    has_kubelet: bool = True
    external_etcd: bool = False  # only the members move, and none of them has a kube-apiserver
    has_api_clients: bool = False  # the mapping lists kube-apiservers on other hosts
    may_have_load_balancer: bool = True  # false only if the facts show that no kubeconfig uses one
    one_address_at_a_time: bool = False  # `addresses: replace`
    updates_configmaps: bool = False  # `objects: kubeadm`
    narrows_certificates: bool = False  # `certificates: narrow`
    moves_cluster: bool = False  # workers, the API's address and the pod network move too
    recovers: bool = False  # the nodes already have their new addresses
    cuts_over: bool = False  # the nodes are shut down, and boot with their new addresses
    moves_api: bool = True  # a server or the API's own address moves
    automates_network: bool = False  # `host_network: auto`
    phases_with_edits: frozenset[str] = frozenset()  # those of `objects: all` that have something to do
    has_early_edits: bool = False
    has_name_servers: bool = False
    switches_name_servers: bool = False  # the runbook replaces a name server on some node
    single_api_server: bool = False
    single_member: bool = False
    vip_managers: tuple[EndpointKind, ...] = ()
    edits_vip_files: bool = False
    moves_vip_daemon_set: bool = False
    external_endpoint: bool = False  # a load balancer or DNS name that the operator must change
    plugin: str = ""  # the name of the network plugin
    plugin_hooks: frozenset[str] = frozenset()  # empty if no node moves
    limits_node_ports: bool = False  # kube-proxy would not answer on both addresses of a node
    server_tls_bootstrap: bool = False

    @property
    def prepares_addons(self) -> bool:
        """Whether the network plugin or kube-proxy must accept both networks during the change."""
        return "widen" in self.plugin_hooks or self.limits_node_ports

    @property
    def handover_drivers(self) -> list[EndpointDriver]:
        """The VIP managers that must give up their VIPs before an API server stops."""
        if self.single_api_server or not self.roles.control_plane:
            return []
        return [driver for driver in drivers_of(self.vip_managers) if "hand_over" in driver.hooks]


Condition = Callable[[Topology], bool]


def always(topology: Topology) -> bool:
    """Return true for every topology."""
    return True


def never(topology: Topology) -> bool:
    """Return false for every topology."""
    return False
