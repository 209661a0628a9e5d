"""Checks the API's own address, and the VIPs that the nodes announce."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.addresses import Address, addresses_in, url_of
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.mapping import ApiAddress
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.vip import daemon_set_vips
from etcd_renumber.validation.entries import format_list, host_facts_path, location_of
from etcd_renumber.validation.whole_cluster.kube_vip import check_kube_vip
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey, leaves_subnet_of, subnets_after, subnets_before

MANUAL_API_ADDRESS_HINT = (
    "To change the API's address manually: add the new one to kube-apiserver's certificate on every control plane "
    "node, and change it in kube-vip or keepalived if you use them. Replace it in /etc/kubernetes/*.conf on every "
    "node, and in the ConfigMaps kubeadm-config, cluster-info and kube-proxy. Then restart kubelet and kube-proxy"
)


def check_api_address(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield the problems of a move of the whole cluster, whether or not the API's address moves."""
    yield from _check_staying_vips(survey)
    if api := survey.mapping.api_address:
        yield from _check_old_address_is_used(survey, api)
        yield from _check_new_address(survey, api)
    yield from check_kube_vip(survey)
    yield from _check_external_endpoint(survey)


def check_member_is_not_api_address(cluster: Cluster) -> Iterator[Problem]:
    """Report a member whose old address is the API's, such as the public address of a host behind NAT."""
    for number, member in enumerate(cluster.mapping.members):
        facts = cluster.facts[member.name]
        if not facts.about or not facts.etcd:
            continue
        own = {interface.ip for interface, _ in facts.about.addresses}
        peer = url_of(facts.etcd.flags.get("initial-advertise-peer-urls", "")).address
        is_server = any(url_of(server).address == member.old for _, server in facts.about.servers)
        if is_server and peer in own and not own & {member.old, member.new}:
            fact = f"{member.old} is the server in the kubeconfigs of {member.name}, but not an address of that host"
            hint = (
                f"it is the API's address. If it still works, write `old: {peer}` and `stays: true` for this member, "
                f"add `api_address` with {member.old} as `old`, and use `method: rolling`. If it no longer works, "
                f"neither this tool nor reconnect.sh helps. {MANUAL_API_ADDRESS_HINT}"
            )
            yield Problem(
                fact, *location_of(cluster.mapping, f"members.{number}.old"), hint, code="member-has-api-address"
            )


def _check_staying_vips(survey: NodeSurvey) -> Iterator[Problem]:
    """Report a VIP whose hosts leave its subnet. A VIP that is announced by ARP needs a host in that subnet."""
    api = survey.mapping.api_address
    holders: dict[Address, dict[str, bool]] = {}
    for node, about in survey.hosts:
        for vip in _vips_of(survey, about):
            if not api or vip != api.old:
                holders.setdefault(vip, {})[node.name] = leaves_subnet_of(vip, node, about)
    for vip, leaves in holders.items():
        leaving = [name for name in leaves if leaves[name]]
        if not leaving:
            continue
        hint = "move this VIP manually first, or keep its hosts in the subnet with `old_stays: true`"
        if not api:
            hint = f"if it is the API's address, add `api_address: {{old: {vip}, new: ADDRESS}}`. Otherwise {hint}"
        yield Problem(
            f"the VIP {vip} stays, but {format_list(leaving)} can hold it and will have no address in its subnet",
            host_facts_path(survey.mapping, leaving[0]),
            "api_address",
            hint,
            "error" if len(leaving) == len(leaves) else "warning",
            code="vip-left-behind",
        )


def _vips_of(survey: NodeSurvey, about: HostFacts) -> list[Address]:
    """Return the VIPs that this host can hold."""
    of_daemon_sets = daemon_set_vips(survey.api) if about.role == "control-plane" else {}
    return [*(vip for vip, _ in about.vips), *of_daemon_sets]


def _api_addresses_of(about: HostFacts) -> Iterator[Address | None]:
    """Yield the addresses at which the API may answer, according to one host."""
    yield from (url_of(server).address for _, server in about.servers)
    yield from (address for _, addresses in about.server_names for address in addresses)
    yield from (vip for vip, _ in about.vips)
    yield from about.certificate_addresses


def _check_old_address_is_used(survey: NodeSurvey, api: ApiAddress) -> Iterator[Problem]:
    # Other rules report missing facts, and the address of a node.
    if len(survey.hosts) < len(survey.nodes) or any(node.old == api.old for node in survey.nodes):
        return
    proxy = survey.api.kube_proxy
    settings = f"{survey.api.control_plane_endpoint or ''} {proxy.server if proxy else ''}"
    if any(address == api.old for address, _ in addresses_in(settings)):
        return
    if not any(api.old in _api_addresses_of(about) for _, about in survey.hosts):
        fact = f"nothing uses the API address {api.old}: no kubeconfig, VIP, ConfigMap or API certificate has it"
        servers = format_list(server for _, about in survey.hosts for _, server in about.servers)
        hint = f"correct `old`, or remove `api_address`. The kubeconfigs have these servers: {servers or 'none'}"
        yield Problem(fact, *location_of(survey.mapping, "api_address.old"), hint, code="api-address-unused")


def _check_new_address(survey: NodeSurvey, api: ApiAddress) -> Iterator[Problem]:
    where = location_of(survey.mapping, "api_address.new")
    if outside := [
        node.name
        for node, about in survey.hosts
        if api.old in _vips_of(survey, about)
        # A VIP outside the host's subnets is routed, for example by BGP.
        and any(api.old in subnet for subnet in subnets_before(about))
        and not any(api.new in subnet for subnet in subnets_after(node, about))
    ]:
        fact = f"the new VIP {api.new} is in no subnet that {format_list(outside)} will have"
        hint = "choose an address in the subnet of all hosts that can hold the VIP, or move these hosts too"
        yield Problem(fact, *where, hint, code="vip-outside-subnet")

    # addresses.py reports the addresses that the mapping has for a node.
    is_in_mapping = api.new == api.old or any(api.new in (node.old, node.new) for node in survey.nodes)
    if not is_in_mapping and (users := [node.name for node, about in survey.hosts if _is_using(about, api.new)]):
        fact = f"the new API address {api.new} is already an address, a VIP or the gateway of {format_list(users)}"
        yield Problem(fact, *where, "choose another address, or remove it there first", code="address-in-use")


def _is_using(about: HostFacts, address: Address) -> bool:
    others = [*(vip for vip, _ in about.vips), *(route.gateway for route in about.default_routes)]
    return address in others or about.interface_of(address) is not None


def _check_external_endpoint(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    if not survey.addons.external_endpoint or not (mapping.moves() or mapping.api_address):
        return
    tasks = [f"make the API answer on {mapping.api_address.new} too"] if mapping.api_address else []
    if mapping.moves():
        tasks.append("add the members' new addresses to a load balancer, or replace the old ones in DNS")
    yield Problem(
        "the API is reached through a load balancer, a public address or a DNS name that no node configures",
        *location_of(mapping, "api_address" if mapping.api_address else "members"),
        f"at the manual step `check-balancers`, {' and '.join(tasks)}. Remove old backends only at the end",
        "note",
        code="external-endpoint",
    )
