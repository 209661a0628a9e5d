"""Where the facts of a cluster name the address of a node or of the API."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from etcd_renumber.model.addresses import addresses_in, url_of
from etcd_renumber.model.change import Address
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.nodes import BALANCER_KINDS, VIP_KINDS
from etcd_renumber.recovery.hosts import Host, Survey


@dataclass(frozen=True)
class Reference:
    """An address, and the kind of place that has it, such as "kubeconfigs"."""

    address: Address
    place: str


def server_references(survey: Survey) -> Iterator[Reference]:
    """Yield each address at which a node, or one of kubeadm's ConfigMaps, expects the API."""
    for host in survey.hosts:
        for _, server in host.about.servers:
            yield from (Reference(address, "kubeconfigs") for address in addresses_of_server(host, server))
    api = survey.api
    urls = (api.kube_proxy and api.kube_proxy.server, api.cluster_info_server, f"//{api.control_plane_endpoint or ''}")
    yield from (Reference(address, "ConfigMaps") for url in urls if url and (address := url_of(url).address))


def addresses_of_server(host: Host, server: str) -> tuple[Address, ...]:
    """Return the addresses to which the URL in a kubeconfig leads on this host."""
    url = url_of(server)
    return (url.address,) if url.address else dict(host.about.server_names).get(url.host, ())


def hosts_file_references(survey: Survey) -> dict[str, list[Reference]]:
    """Return the addresses that /etc/hosts on any node gives to each name."""
    lines = {line for host in survey.hosts for file in host.about.files if file.kind == "hosts" for line in file.lines}
    found: dict[str, list[Reference]] = {}
    for line in sorted(lines):
        first, *names = line.lower().split()
        if address := address_or_none(first):
            for name in names:
                found.setdefault(name, []).append(Reference(address, "/etc/hosts"))
    return found


def balancer_references(survey: Survey) -> Iterator[Reference]:
    """Yield each address in the configuration of a load balancer or a VIP."""
    files = (file for host in survey.hosts for file in host.about.files if file.kind in (*BALANCER_KINDS, *VIP_KINDS))
    for kind, line in dict.fromkeys((file.kind, line) for file in files for line in file.lines):
        yield from (Reference(address, f"the configuration of {kind}") for address, _ in addresses_in(line))


def working_servers(survey: Survey) -> set[Address]:
    """Return the addresses through which a kubelet reaches the API without reconnect.sh, such as a public one."""
    return {
        address
        for host in survey.hosts
        if survey.is_connected(host.about.node_name) and not host.about.state.is_reconnected
        for file, server in host.about.servers
        if file.endswith("/kubelet.conf")
        for address in addresses_of_server(host, server)
        # A host can still reach a VIP that it holds itself.
        if not host.about.interface_of(address)
    }
