"""What `recover` cannot repair: before a recovery, and in a cluster that has no former address left."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from ipaddress import ip_network

from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.nodes import NETWORK_KINDS
from etcd_renumber.model.problem import Problem
from etcd_renumber.recovery.addresses import node_ips, possible_former_addresses
from etcd_renumber.recovery.diagnosis import Diagnosis
from etcd_renumber.recovery.hosts import Host, Survey
from etcd_renumber.recovery.references import hosts_file_references
from etcd_renumber.recovery.survey import hosts_at
from etcd_renumber.validation.entries import format_list
from etcd_renumber.validation.hosts import check_node_state

# The codes of faults that pass by themselves after a restart.
TRANSIENT = ("api-not-ready", "node-not-ready")


def of_host(host: Host) -> Iterator[Problem]:
    """Yield the causes that no address change explains. A cluster can be down for these alone."""
    yield from check_node_state(host.name, host.about, host.place)


def before_recovery(survey: Survey, diagnosis: Diagnosis, gone: Collection[str]) -> Iterator[Problem]:
    """Yield what would keep the cluster down after this recovery. `gone` are the members of --without."""
    missing = [one.name for one in survey.missing if one.is_member and one.name not in gone]
    if missing and len(survey.members) <= len(missing):
        fact = f"etcd needs more than half of its members, and these were not reached: {format_list(missing)}"
        hint = (
            "add --host USER@NEW-ADDRESS for each. If etcd no longer has such a member, add --without NAME. If their "
            "data is lost, only `method: restore` can help"
        )
        yield Problem(fact, hint=hint, code="no-majority")
    yield from _running_originals(survey, diagnosis)
    yield from _kubelets_in_other_networks(survey, diagnosis)
    yield from _names_in_dns(survey, diagnosis)
    for node in diagnosis.nodes:
        for file in node.host.about.files:
            in_file = {address for line in file.lines for address, _ in addresses_in(line)}
            if file.kind in NETWORK_KINDS and node.address not in in_file and in_file.intersection(node.former):
                fact = f"{file.path} on {node.host.name} has an old address, which may come back at the next boot"
                hint = f"write {node.address} into that file. A recovery does not change the network configuration"
                yield Problem(fact, node.host.place, "", hint, "warning", code="old-address-in-network-config")


def _running_originals(survey: Survey, diagnosis: Diagnosis) -> Iterator[Problem]:
    """If a member is a clone, the nodes that have kept their addresses belong to the original's cluster."""
    unmoved = [
        node.host.name
        for node in diagnosis.nodes
        if not node.stale and not (node.host.is_member and possible_former_addresses(survey, node.host))
    ]
    if not unmoved:
        return
    formers = [address for node in diagnosis.nodes if node.host.is_member for address in node.former]
    if api := diagnosis.api_address:
        formers.append(api.old)
    present = {node.host.about.node_name: node for node in diagnosis.nodes}
    for original in hosts_at(survey, formers):
        clone = present.get(original.about.node_name)
        if clone and not original.about.interface_of(clone.address):
            fact = f"{clone.host.name} runs twice: on {clone.host.place}, and at its old address on {original.place}"
            hint = (
                f"a recovery would take {format_list(unmoved)} away from the original's cluster. Switch the original off, "
                "or give the copy a network from which it cannot reach that cluster"
            )
            yield Problem(fact, hint=hint, code="node-on-two-hosts")


def _kubelets_in_other_networks(survey: Survey, diagnosis: Diagnosis) -> Iterator[Problem]:
    """A recovery gives each node one address, so it would move such a kubelet into etcd's network."""
    for node in (node for node in diagnosis.nodes if node.host.peer_address == node.address):
        others = [own for own, _ in survey.interfaces_of(node.host) if node.address not in own.network]
        for former in set(node_ips(survey, node.host)).intersection(node.former):
            for own in (own for own in others if former in own.network):
                fact = f"kubelet on {node.host.name} has the old address {former}, in another network than etcd"
                hint = f"set its --node-ip to {own.ip} and restart it. Then run this command again"
                yield Problem(fact, node.host.place, hint=hint, code="kubelet-in-other-network")


def _names_in_dns(survey: Survey, diagnosis: Diagnosis) -> Iterator[Problem]:
    moves = {old: node.address for node in diagnosis.nodes if node.host.is_member for old in node.former}
    if api := diagnosis.api_address:
        moves[api.old] = api.new
    in_hosts_file = hosts_file_references(survey)
    resolved = {(name, one) for host in survey.hosts for name, some in host.about.server_names for one in some}
    for name, address in sorted(resolved, key=str):
        if address in moves and all(entry.address != address for entry in in_hosts_file.get(name.lower(), ())):
            fact = f"the API's name {name} still resolves to {address}, and is not in /etc/hosts"
            hint = f"point the name to {moves[address]} in DNS, then run this command again"
            yield Problem(fact, hint=hint, code="api-name-has-old-address")


def other_faults(survey: Survey) -> Iterator[Problem]:
    """Yield why a cluster is not healthy although none of its hosts uses a former address."""
    if names := [host.name for host in survey.hosts if host.about.state.is_reconnected]:
        fact = f"reconnect.sh is still on, but no changed address was found: {format_list(names)}"
        hint = "run `sudo bash reconnect.sh off` there, then run this command again"
        yield Problem(fact, hint=hint, code="reconnect-is-on")
    if survey.api.nodes is None:
        reasons = (reason for one in survey.members for query, reason in one.about.not_checked if query == "api")
        fact = f"no changed address was found, but the API does not answer: {next(reasons, 'the Nodes cannot be read')}"
        hint = (
            "after a boot, wait a minute. Otherwise read the logs on a control plane node: `journalctl -u kubelet`, "
            "`crictl ps -a` and `crictl logs ID`. If a VIP or a load balancer has changed, add --api-address"
        )
        yield Problem(fact, hint=hint, code="api-not-ready")
        return
    ready = {node.name for node in survey.api.nodes if node.is_ready and survey.is_connected(node.name)}
    connected = (node.name for node in survey.api.nodes if survey.is_connected(node.name))
    expected = dict.fromkeys((*(host.about.node_name for host in survey.hosts), *connected))
    if names := [name for name in expected if name not in ready]:
        fact = f"no changed address was found, but these Nodes are not Ready: {format_list(names)}"
        hint = "after a boot, wait a minute. Otherwise read kubelet's log there: `journalctl -u kubelet`"
        yield Problem(fact, hint=hint, code="node-not-ready")
    yield from _node_ports(survey)


def _node_ports(survey: Survey) -> Iterator[Problem]:
    ranges = survey.api.kube_proxy.node_port_addresses if survey.api.kube_proxy else ()
    try:
        subnets = [ip_network(text, strict=False) for text in ranges]
    except ValueError:  # "primary" follows the Node
        return
    addresses = (own.ip for host in survey.hosts for own, _ in host.about.interfaces)
    if subnets and not any(one in subnet for one in addresses for subnet in subnets):
        if all(subnet.is_loopback for subnet in subnets):
            return
        fact = f"no NodePort answers, because no node has an address in kube-proxy's nodePortAddresses: {format_list(ranges)}"
        hint = (
            "put the new subnet there with `kubectl -n kube-system edit configmap kube-proxy`, then run "
            "`kubectl -n kube-system rollout restart daemonset/kube-proxy`"
        )
        yield Problem(fact, hint=hint, code="node-ports-in-old-subnet")
