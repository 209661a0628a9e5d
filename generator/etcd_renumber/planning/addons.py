"""Derives from the facts what runs in the cluster and depends on the nodes' addresses."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from typing import Literal

from etcd_renumber.model.addresses import Address, is_loopback, url_of
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.cluster_facts import ClusterFacts, DaemonSet
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.nodes import Addons, PluginSetup
from etcd_renumber.planning.host_layout import api_flags, service_address_of
from etcd_renumber.planning.node_files import virtual_addresses_of
from etcd_renumber.planning.vip import daemon_set_vips, moving_daemon_set, vip_managers_of
from etcd_renumber.plugins.record import NetworkPlugin
from etcd_renumber.plugins.registry import NO_PLUGIN, PLUGINS, PLUGINS_BY_LABEL, UNKNOWN

KUBE_PROXY = "k8s-app=kube-proxy"
# Example: 1.34.3
KUBELET_VERSION = re.compile(r"1\.([0-9]{1,3})\.")

ProxyMode = Literal["", "iptables", "ipvs", "nftables"]
PROXY_MODES: dict[str, ProxyMode] = {"ipvs": "ipvs", "nftables": "nftables"}


def addons_from(cluster: Cluster, hosts: Collection[HostFacts], api: ClusterFacts) -> Addons:
    """Return the add-ons. `hosts` are the facts of all nodes, and `api` is what the members read from the API."""
    cni_types = {about.cni for about in hosts} - {""}
    agent = _plugin_agent(api.daemon_sets or (), cni_types)
    plugin = PLUGINS_BY_LABEL[agent.label] if agent else _plugin_by_cni(cni_types)
    devices = {device for about in hosts for _, device in about.interfaces}
    devices |= {device for about in hosts for device in about.vxlan_devices}
    proxy = next((daemon_set for daemon_set in api.daemon_sets or () if daemon_set.label == KUBE_PROXY), None)
    has_proxy = proxy is not None or (api.daemon_sets is None and any(about.runs_kube_proxy for about in hosts))
    mode = _proxy_mode(api, proxy) if has_proxy else ""
    limits_node_ports = has_proxy and _limits_node_ports(api, mode)
    # The change restarts these pods itself.
    restarted = tuple(f"{daemon_set.name}-" for daemon_set in (agent, proxy) if daemon_set)
    moving = _moving_nodes(cluster)
    pods = (pod.name for pod in api.pods_with_node_address or () if pod.node in moving)
    return Addons(
        plugin=plugin.name,
        plugin_selector=agent.label if agent else "",
        plugin_setup=plugin.read_setup(agent, devices) if agent else PluginSetup(),
        kube_proxy_mode=mode,
        limits_node_ports=limits_node_ports,
        node_port_addresses=api.kube_proxy.node_port_addresses if api.kube_proxy else (),
        other_node_addresses=_other_node_addresses(cluster.mapping, api) if limits_node_ports else (),
        server_tls_bootstrap=any(about.server_tls_bootstrap for about in hosts),
        oldest_kubelet=_oldest_kubelet(hosts),
        external_endpoint=_has_external_endpoint(cluster.mapping, hosts, api),
        vip_managers=vip_managers_of(hosts, api),
        vip_daemon_set=moving_daemon_set(cluster.mapping, api),
        service_address=_service_address(cluster),
        pods_with_node_address=tuple(sorted(name for name in pods if not name.startswith(restarted))),
        ready_nodes=None if cluster.mapping.recovers else _ready_nodes(api),
    )


def _ready_nodes(api: ClusterFacts) -> tuple[int, int] | None:
    return (sum(node.is_ready for node in api.nodes), len(api.nodes)) if api.nodes else None


def _plugin_agent(daemon_sets: Iterable[DaemonSet], cni_types: Collection[str]) -> DaemonSet | None:
    """Return the DaemonSet of the network plugin. If there are several, the CNI configuration decides."""
    by_label = {daemon_set.label: daemon_set for daemon_set in daemon_sets}
    labels = [label for label in PLUGINS_BY_LABEL if label in by_label]
    in_use = [label for label in labels if PLUGINS_BY_LABEL[label].labels[label] in cni_types]
    return next((by_label[label] for label in in_use or labels), None)


def _plugin_by_cni(cni_types: Collection[str]) -> NetworkPlugin:
    """Return the plugin if no DaemonSet shows it. Its pods are then unknown, so the runbook can only check it."""
    for plugin in PLUGINS:
        if plugin.recognised_by_cni and any(cni_type in cni_types for cni_type in plugin.labels.values()):
            return plugin
    return UNKNOWN if cni_types else NO_PLUGIN


def _oldest_kubelet(hosts: Collection[HostFacts]) -> int | None:
    minors = [int(version[1]) for about in hosts if (version := KUBELET_VERSION.match(about.kubelet))]
    return min(minors, default=None) if len(minors) == len(hosts) else None


def _proxy_mode(api: ClusterFacts, proxy: DaemonSet | None) -> ProxyMode:
    flags = dict(argument.partition("=")[::2] for argument in proxy.arguments) if proxy else {}
    configured = api.kube_proxy.mode if api.kube_proxy else ""
    return PROXY_MODES.get(configured or flags.get("--proxy-mode", ""), "iptables")


def _limits_node_ports(api: ClusterFacts, mode: ProxyMode) -> bool:
    """Return whether NodePorts answer only on some addresses. In nftables mode, the default is the Node's address."""
    ranges = api.kube_proxy.node_port_addresses if api.kube_proxy else ()
    if not ranges:
        return mode == "nftables"
    return not any(subnet.endswith("/0") for subnet in ranges)


def _other_node_addresses(mapping: Mapping, api: ClusterFacts) -> tuple[Address, ...]:
    known = {address for host in mapping.nodes for address in (host.old, host.new)}
    return tuple(address for node in api.nodes or () for address in node.addresses if address not in known)


def _moving_nodes(cluster: Cluster) -> set[str]:
    """Return the names of the Nodes that get a new address."""
    names = {worker.name for worker in cluster.mapping.workers if worker.old != worker.new}
    for member in cluster.mapping.servers:
        facts = cluster.facts.get(member.name)
        if not member.stays:
            names.add((facts and facts.about and facts.about.node_name) or member.name)
    return names


def _has_external_endpoint(mapping: Mapping, hosts: Collection[HostFacts], api: ClusterFacts) -> bool:
    """Return whether a kubeconfig has a server that neither a file on a node nor a DaemonSet configures."""
    internal: set[Address | None] = {address for about in hosts for address, _ in about.vips}
    internal |= {address for member in mapping.servers for address in (member.old, member.new)}
    internal |= set(daemon_set_vips(api))
    internal |= {address for about in hosts for address in virtual_addresses_of(about)}
    moving = mapping.all_moves().keys()
    for about in hosts:
        for host in {url_of(server).host for _, server in about.servers}:
            if is_loopback(host):
                continue
            address = address_or_none(host)
            if address is None:
                address = _address_in_hosts_file(about, host)
                if address in moving and not mapping.hosts_file:
                    return True
            if address is None or not (address in internal or address.is_loopback or about.interface_of(address)):
                return True
    return False


def _address_in_hosts_file(about: HostFacts, name: str) -> Address | None:
    lines = (line for file in about.files if file.kind == "hosts" for line in file.lines)
    return next((address_or_none(line.split()[0]) for line in lines if name in line.lower().split()[1:]), None)


def _service_address(cluster: Cluster) -> Address | None:
    for facts in cluster.facts.values():
        if address := service_address_of(api_flags(facts)):
            return address
    return None
