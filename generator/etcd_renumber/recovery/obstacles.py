"""The faults that `recover` cannot repair. They are checked before a recovery, and when no former address is left."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import replace
from ipaddress import ip_network

from etcd_renumber.model.addresses import Address, addresses_in, url_of
from etcd_renumber.model.nodes import NETWORK_KINDS
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.host_layout import service_address_of
from etcd_renumber.recovery.addresses import node_ips, possible_former_addresses
from etcd_renumber.recovery.diagnosis import Diagnosis
from etcd_renumber.recovery.endpoint import check_other_vips
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost
from etcd_renumber.recovery.references import hosts_file_references
from etcd_renumber.recovery.survey import find_hosts_at
from etcd_renumber.validation.entries import format_list
from etcd_renumber.validation.hosts import check_node_state

# The codes of faults that clear by themselves after a restart.
TRANSIENT_CODES = ("node-not-ready",)


def find_host_faults(host: SurveyedHost) -> Iterator[Problem]:
    """Yield the faults of a host that no address change explains. Any of them can keep a cluster down."""
    yield from check_node_state(host.name, host.about, host.place)


def find_recovery_obstacles(
    survey: RecoverySurvey, diagnosis: Diagnosis, removed: Collection[str]
) -> Iterator[Problem]:
    """Yield what would keep the cluster down after this recovery. `removed` are the members of --without."""
    missing = [node.name for node in survey.missing if node.is_member and node.name not in removed]
    if missing and len(survey.members) <= len(missing):
        message = f"etcd needs more than half of its members, and these were not reached: {format_list(missing)}"
        hint = (
            "add --host USER@NEW-ADDRESS for each. If etcd no longer has such a member, add --without NAME. If their "
            "data is lost, only `method: restore` can help"
        )
        yield Problem(message, hint=hint, code="no-majority")
    yield from _check_clones(survey, diagnosis)
    yield from _check_kubelet_networks(survey, diagnosis)
    yield from _check_dns_names(survey, diagnosis)
    yield from check_other_vips(survey, diagnosis.api_address)
    yield from _check_unresolved_names(survey, _present_api_address(survey, diagnosis))
    yield from _check_network_configuration(diagnosis)
    yield from (replace(problem, severity="warning") for problem in _check_service_address(survey))


def _check_network_configuration(diagnosis: Diagnosis) -> Iterator[Problem]:
    """Yield a warning for each network configuration file that has a former address but not the present one."""
    for node in diagnosis.nodes:
        for file in node.host.about.files:
            in_file = {address for line in file.lines for address, _ in addresses_in(line)}
            if file.kind in NETWORK_KINDS and node.address not in in_file and in_file.intersection(node.former):
                message = f"{file.path} on {node.host.name} has an old address, which may come back at the next boot"
                hint = f"write {node.address} into that file. A recovery does not change the network configuration"
                yield Problem(message, node.host.place, "", hint, "warning", code="old-address-in-network-config")


def _check_clones(survey: RecoverySurvey, diagnosis: Diagnosis) -> Iterator[Problem]:
    """Yield a problem for each cloned member whose original is still running.

    It is an error if nodes have kept their addresses, because they belong to the original's cluster.
    """
    unmoved = [
        node.host.name
        for node in diagnosis.nodes
        if not node.stale and not (node.host.roles.server and possible_former_addresses(survey, node.host))
    ]
    if not unmoved and all(node.host.server_address in (None, node.address) for node in diagnosis.nodes):
        return
    former_addresses = [address for node in diagnosis.nodes if node.host.roles.server for address in node.former]
    if api := diagnosis.api_address:
        former_addresses.append(api.old)
    present = {node.host.identity: node for node in diagnosis.nodes}
    for original in find_hosts_at(survey, former_addresses, is_probe=not unmoved):
        clone = present.get(original.identity)
        if clone and not original.about.interface_of(clone.address):
            message = f"{clone.host.name} runs twice: on {clone.host.place}, and at its old address on {original.place}"
            advice = "Switch the original off, or give the copy a network from which it cannot reach that cluster"
            if unmoved:
                hint = f"a recovery would take {format_list(unmoved)} away from the original's cluster. {advice}"
                yield Problem(message, hint=hint, code="node-on-two-hosts")
            else:
                hint = f"the copy's pods would mount the original's volumes and announce its Services. {advice}"
                yield Problem(message, hint=hint, severity="warning", code="original-still-runs")


def _check_kubelet_networks(survey: RecoverySurvey, diagnosis: Diagnosis) -> Iterator[Problem]:
    """Yield an error for each kubelet that has a former address in another network than etcd.

    A recovery gives each node one address, so it would move such a kubelet into etcd's network.
    """
    for node in diagnosis.nodes:
        if node.host.server_address != node.address:
            continue
        others = [
            interface for interface, _ in survey.interfaces_of(node.host) if node.address not in interface.network
        ]
        for former in set(node_ips(survey, node.host)).intersection(node.former):
            for interface in others:
                if former not in interface.network:
                    continue
                message = f"kubelet on {node.host.name} has the old address {former}, in another network than etcd"
                hint = f"set its --node-ip to {interface.ip} and restart it. Then run this command again"
                yield Problem(message, node.host.place, hint=hint, code="kubelet-in-other-network")


def _check_dns_names(survey: RecoverySurvey, diagnosis: Diagnosis) -> Iterator[Problem]:
    """Yield an error for each name of the API that DNS still resolves to a former address."""
    moves = {old: node.address for node in diagnosis.nodes if node.host.roles.server for old in node.former}
    if api := diagnosis.api_address:
        moves[api.old] = api.new
    in_hosts_file = hosts_file_references(survey)
    resolved: set[tuple[str, Address]] = set()
    for host in survey.hosts:
        for name, addresses in host.about.server_names:
            resolved.update((name, address) for address in addresses)
    for name, address in sorted(resolved, key=str):
        if address in moves and all(entry.address != address for entry in in_hosts_file.get(name.lower(), ())):
            message = f"the API's name {name} still resolves to {address}, and is not in /etc/hosts"
            hint = f"point the name to {moves[address]} in DNS, then run this command again"
            yield Problem(message, hint=hint, code="api-name-has-old-address")


def _check_unresolved_names(survey: RecoverySurvey, address: Address | None = None) -> Iterator[Problem]:
    """Yield a problem for each name of the API that a host needs, and that resolves to nothing there."""
    hosts_by_name: dict[str, list[SurveyedHost]] = {}
    for host in survey.hosts:
        in_use = ("/kubelet.conf", "/admin.conf") if host.roles.control_plane else ("/kubelet.conf",)
        needed = {url_of(server).host.lower() for file, server in host.about.servers if file.endswith(in_use)}
        for name, addresses in host.about.server_names:
            if not addresses and name.lower() in needed:
                hosts_by_name.setdefault(name, []).append(host)
    for name, hosts in hosts_by_name.items():
        message = f"the API's name {name} does not resolve on {format_list(host.name for host in hosts)}"
        hint = f"repair DNS, or add the line `{address or 'API-ADDRESS'} {name}` to /etc/hosts there"
        if any(host.about.cloud_init_hosts for host in hosts):
            hint += (
                ". cloud-init writes that file at every boot, so add the line to /etc/cloud/templates/hosts.*.tmpl too"
            )
        yield Problem(
            message,
            hosts[0].place,
            hint=f"{hint}. Then run this command again",
            # A worker must not keep the control plane down.
            severity="error" if any(host.roles.control_plane for host in hosts) else "warning",
            code="api-name-unresolved",
        )


def _present_api_address(survey: RecoverySurvey, diagnosis: Diagnosis) -> Address | None:
    if diagnosis.api_address:
        return diagnosis.api_address.new
    addresses = [node.address for node in diagnosis.nodes if node.host.roles.control_plane]
    may_have_others = any(node.is_member or node.is_control_plane for node in survey.missing)
    return addresses[0] if len(addresses) == 1 and not may_have_others else None


def find_other_faults(survey: RecoverySurvey) -> Iterator[Problem]:
    """Yield why a cluster is not healthy although none of its hosts uses a former address."""
    if names := [host.name for host in survey.hosts if host.about.state.is_reconnected]:
        message = f"reconnect.sh is still on, but no changed address was found: {format_list(names)}"
        hint = "run `sudo bash reconnect.sh off` there, then run this command again"
        yield Problem(message, hint=hint, code="reconnect-is-on")
    if survey.api.nodes is None:
        yield from _check_unresolved_names(survey)
        failed_queries = (entry for host in survey.control_plane for entry in host.about.not_checked)
        reason = next(
            (error for query, error in failed_queries if query in ("api", "nodes")), "the Nodes cannot be read"
        )
        message = f"no changed address was found, but the API does not answer: {reason}"
        hint = (
            "after a boot, wait a minute. Otherwise read the logs on a control plane node: `journalctl -u kubelet`, "
            "`crictl ps -a` and `crictl logs ID`. If a VIP or a load balancer has changed, add --api-address"
        )
        yield Problem(message, hint=hint, code="api-not-ready")
        return
    ready = {node.name for node in survey.api.nodes if node.is_ready and survey.is_connected(node.name)}
    connected = (node.name for node in survey.api.nodes if survey.is_connected(node.name))
    expected = dict.fromkeys((*(host.about.node_name for host in survey.hosts if host.roles.node), *connected))
    if names := [name for name in expected if name not in ready]:
        yield from _check_unresolved_names(survey)
        message = f"no changed address was found, but these Nodes are not Ready: {format_list(names)}"
        hint = "after a boot, wait a minute. Otherwise read kubelet's log there: `journalctl -u kubelet`"
        yield Problem(message, hint=hint, code="node-not-ready")
    yield from _check_node_ports(survey)
    yield from _check_service_address(survey)


def _check_service_address(survey: RecoverySurvey) -> Iterator[Problem]:
    """Yield an error for each API server that pods reject, as after `kubeadm init phase certs` without its options."""
    for member in survey.control_plane:
        flags = member.api_flags
        address = service_address_of(flags)
        path = flags.get("tls-cert-file", "")
        certified = dict(member.about.certificates).get(path)
        if address and certified is not None and address not in certified and "tls-sni-cert-key" not in flags:
            message = f"pods cannot use the API on {member.name}: {path} lacks {address}, the address of its Service"
            hint = (
                "move that file and its key away, and run `kubeadm init phase certs apiserver --config FILE` with the "
                f"cluster's certSANs and `serviceSubnet: {flags['service-cluster-ip-range']}`"
            )
            yield Problem(message, member.place, hint=hint, code="service-address-not-certified")


def _check_node_ports(survey: RecoverySurvey) -> Iterator[Problem]:
    """Yield an error if no node has an address in kube-proxy's nodePortAddresses."""
    ranges = survey.api.kube_proxy.node_port_addresses if survey.api.kube_proxy else ()
    try:
        subnets = [ip_network(text, strict=False) for text in ranges]
    except ValueError:
        # The value "primary" is not a subnet. It follows the address of the Node.
        return
    if all(subnet.is_loopback for subnet in subnets):
        return
    addresses = (interface.ip for host in survey.hosts for interface, _ in host.about.interfaces)
    if any(address in subnet for address in addresses for subnet in subnets):
        return
    message = (
        f"no NodePort answers, because no node has an address in kube-proxy's nodePortAddresses: {format_list(ranges)}"
    )
    hint = (
        "put the new subnet there with `kubectl -n kube-system edit configmap kube-proxy`, then run "
        "`kubectl -n kube-system rollout restart daemonset/kube-proxy`"
    )
    yield Problem(message, hint=hint, code="node-ports-in-old-subnet")
