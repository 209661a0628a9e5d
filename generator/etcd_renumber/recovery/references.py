"""The references to the address of a node or of the API in the facts of a cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address, addresses_in, url_of
from etcd_renumber.model.endpoint_drivers import ENDPOINT_KINDS
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost


@dataclass(frozen=True)
class Reference:
    """An address, and the kind of location that contains it, such as "kubeconfigs"."""

    address: Address
    location: str


def server_references(survey: RecoverySurvey) -> Iterator[Reference]:
    """Yield each address at which a node, or one of kubeadm's ConfigMaps, expects the API."""
    for host in survey.hosts:
        for _, server in host.about.servers:
            yield from (Reference(address, "kubeconfigs") for address in addresses_of_server(host, server))
    yield from (Reference(address, "ConfigMaps") for address in _configmap_servers(survey))


def etcd_references(survey: RecoverySurvey) -> Iterator[Reference]:
    """Yield each address at which a control plane node without a member expects etcd."""
    for host in survey.control_plane:
        yield from (Reference(address, "manifests") for address in host.remote_etcd_addresses)


def _configmap_servers(survey: RecoverySurvey) -> Iterator[Address]:
    api = survey.api
    if api.kube_proxy and (address := url_of(api.kube_proxy.server).address):
        yield address
    for url in (api.cluster_info_server, f"//{api.control_plane_endpoint or ''}"):
        if url and (address := url_of(url).address) and address not in survey.deferred:
            yield address


def addresses_of_server(host: SurveyedHost, server: str) -> tuple[Address, ...]:
    """Return the addresses to which the URL in a kubeconfig leads on this host."""
    url = url_of(server)
    return (url.address,) if url.address else dict(host.about.server_names).get(url.host, ())


def hosts_file_references(survey: RecoverySurvey) -> dict[str, list[Reference]]:
    """Return the addresses that /etc/hosts on any node gives to each name."""
    references_by_name: dict[str, list[Reference]] = {}
    for _, line in sorted(_distinct_lines(survey, ("hosts",))):
        first, *names = line.lower().split()
        if address := address_or_none(first):
            for name in names:
                references_by_name.setdefault(name, []).append(Reference(address, "/etc/hosts"))
    return references_by_name


def balancer_references(survey: RecoverySurvey) -> Iterator[Reference]:
    """Yield each address in the configuration of a load balancer or a VIP."""
    for kind, line in _distinct_lines(survey, ENDPOINT_KINDS):
        yield from (Reference(address, f"the configuration of {kind}") for address, _ in addresses_in(line))


def working_servers(survey: RecoverySurvey) -> set[Address]:
    """Return the addresses through which a kubelet reaches the API without reconnect.sh, such as a public one."""
    addresses: set[Address] = set()
    for host in survey.hosts:
        if not survey.is_connected(host.about.node_name) or host.about.state.is_reconnected:
            continue
        # A host can always reach a VIP on one of its own interfaces, so that proves nothing.
        addresses.update(address for address in kubelet_servers(host) if not host.about.interface_of(address))
    return addresses


def failing_servers(survey: RecoverySurvey) -> set[Address]:
    """Return the addresses at which a kubelet expects the API, if it is known to be cut off while the API is up."""
    if survey.api.connected_nodes is None:
        return set()
    cut_off = (host for host in survey.hosts if not survey.is_connected(host.about.node_name))
    return {address for host in cut_off for address in kubelet_servers(host)}


def internal_servers(survey: RecoverySurvey) -> set[Address]:
    """Return the API addresses of the kubelets and the ConfigMaps. The cluster itself depends on them."""
    return {*_configmap_servers(survey), *(address for host in survey.hosts for address in kubelet_servers(host))}


def kubelet_servers(host: SurveyedHost) -> Iterator[Address]:
    """Yield the addresses at which this host's kubelet expects the API."""
    for path, server in host.about.servers:
        if path.endswith("/kubelet.conf"):
            yield from addresses_of_server(host, server)


def _distinct_lines(survey: RecoverySurvey, kinds: Collection[str]) -> list[tuple[str, str]]:
    """Return each distinct line in the files of these kinds on any node, together with the kind."""
    lines = []
    for host in survey.hosts:
        for file in host.about.files:
            if file.kind in kinds:
                lines += [(file.kind, line) for line in file.lines]
    return list(dict.fromkeys(lines))
