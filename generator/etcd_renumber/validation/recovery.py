"""Checks a recovery (`method: recover`), in which every node already has its new address."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.reference_rules import FIREWALLS
from etcd_renumber.planning.nodes import cluster_facts_of, host_facts_of
from etcd_renumber.planning.references import references_of
from etcd_renumber.validation.address_ranges import check_address_ranges
from etcd_renumber.validation.entries import (
    AddressEntry,
    entries_of,
    format_list,
    host_facts_path,
    hosts_by_key,
    location_of,
)
from etcd_renumber.validation.hosts import check_node_state
from etcd_renumber.validation.roles import check_roles
from etcd_renumber.validation.whole_cluster.config_files import check_cloud_init_hosts_file
from etcd_renumber.validation.whole_cluster.survey import survey_of

RENDER_ONLY_HINT = "`etcd-renumber recover --render-only` writes a complete mapping and its facts"


def check_recovery_keys(mapping: Mapping) -> Iterator[Problem]:
    """Yield the problems of a recovery that need no facts."""
    needed = {
        "objects": (mapping.objects != "list", "`objects: kubeadm`"),
        "hosts_file": (mapping.hosts_file, "`hosts_file: true`"),
        "workers": (all(worker.old for worker in mapping.workers), "the addresses of every worker"),
    }
    for key, (is_given, text) in needed.items():
        if not is_given:
            fact = f"a recovery needs {text}"
            yield Problem(fact, *location_of(mapping, key), RENDER_ONLY_HINT, code="recovery-needs-key")
    without_effect = {
        "networks": mapping.networks and not mapping.recovers_objects,
        "host_network": mapping.host_network != "manual",
        "address_command": mapping.address_command,
        "certificates": mapping.certificates != "wide",
        "apiservers": mapping.apiservers is not None,
    }
    for key in (key for key, is_given in without_effect.items() if is_given):
        fact = f"`{key}` has no effect with `method: {mapping.method}`"
        yield Problem(fact, *location_of(mapping, key), "remove the key", code="key-of-other-method")
    if not mapping.recovers_objects:
        yield from _check_reused_addresses(mapping)


def check_earlier_addresses(mapping: Mapping) -> Iterator[Problem]:
    """Yield a problem for each host whose `earlier` addresses nothing would replace."""
    for kind, hosts in hosts_by_key(mapping).items():
        for number, host in enumerate(hosts):
            where = location_of(mapping, f"{kind}.{number}.earlier")
            if host.earlier and not mapping.recovers:
                fact = f"`earlier` has no effect with `method: {mapping.method}`"
                yield Problem(fact, *where, "remove the key: only a recovery uses it", code="key-of-other-method")
            elif host.earlier and (host.stays or host.new in host.earlier):
                fact = f"{host.name} has `earlier`, but it stays or its new address is in that list"
                hint = (
                    "write one former address after `old:`, the present one after `new:`, and any others in `earlier`"
                )
                yield Problem(fact, *where, hint, code="earlier-address-invalid")


def check_recovery_facts(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems that the facts show."""
    mapping = cluster.mapping
    facts = host_facts_of(cluster)
    yield from check_roles(cluster)
    for entry in (entry for entry in entries_of(mapping) if not entry.is_api):
        about = facts.get(entry.name)
        place = host_facts_path(mapping, entry.name)
        if about is None or not (about.state.cluster_ca if about.is_kubernetes_node else about.state.etcd_ca):
            fact = f"the facts of {entry.name} are missing, or were collected by an older release"
            yield Problem(fact, place, entry.name, RENDER_ONLY_HINT, code="host-facts-incomplete")
            continue
        yield from check_node_state(entry.name, about, place)
        if not about.interface_of(entry.new):
            fact = f"{entry.name} does not have {entry.new}, its address after the recovery"
            hint = "a recovery changes no host's address. Correct the mapping, or collect the facts again"
            yield Problem(fact, place, entry.name, hint, code="host-address-mismatch")
        elif about.is_leased(entry.new):
            fact = f"{entry.new} on {entry.name} is a DHCP lease, so it can change again"
            hint = "reserve the address on the DHCP server, or configure it statically"
            yield Problem(fact, place, entry.name, hint, "warning", code="address-from-dhcp")
    if mapping.recovers_objects:
        yield from _check_repair_is_complete(cluster)
        return
    yield from _check_ca_keys(cluster)
    yield from _check_access_lists(cluster)
    if mapping.hosts_file:
        yield from check_cloud_init_hosts_file(survey_of(cluster))
    # The cluster is down, so these must not prevent the repair. `recover` checks no_proxy again at the end.
    yield from (replace(problem, severity="warning") for problem in check_address_ranges(cluster))


def _check_access_lists(cluster: Cluster) -> Iterator[Problem]:
    """Warn about each line of a firewall or an ACL that matches an old address, unless its list has the new one."""
    for entry in references_of(cluster).treated_as("manual"):
        if entry.hosts and entry.rule.category == FIREWALLS:
            fact = (
                f"line {entry.field} of {entry.name} on {format_list(entry.hosts)} has {entry.address}, "
                "so it may reject the new addresses"
            )
            hint = "no step changes it. Add the new address or subnet and load the file, then run this command again"
            place = host_facts_path(cluster.mapping, entry.hosts[0])
            yield Problem(fact, place, entry.hosts[0], hint, "warning", code="old-address-in-access-list")


def _check_ca_keys(cluster: Cluster) -> Iterator[Problem]:
    """Warn before the user agrees to a recovery that would stop for a signature."""
    without_key = {name for name, about in host_facts_of(cluster).items() if not about.has_ca_key}
    if names := [member.name for member in cluster.mapping.members if member.name in without_key and not member.stays]:
        fact = f"the etcd CA key is not on {format_list(names)}, so `repair` stops until you have signed its requests"
        hint = (
            "to avoid that, copy the key beside the CA's certificate until the recovery is done: ca.key for ca.crt, or "
            "ca-key.pem for ca.pem. KubeKey 4 keeps it as pki/root.key in its work directory"
        )
        place = host_facts_path(cluster.mapping, names[0])
        yield Problem(fact, place, names[0], hint, "warning", code="ca-key-not-on-host")


def _check_repair_is_complete(cluster: Cluster) -> Iterator[Problem]:
    """Report `objects: all` for nodes that still need their repair, which such a change does not have."""
    mapping = cluster.mapping
    registered = {address for node in cluster_facts_of(cluster).nodes or () for address in node.addresses}
    former = mapping.all_moves().keys() - {entry.new for entry in entries_of(mapping)}
    if not registered or registered & former:
        fact = "a recovery needs `objects: kubeadm` until the API answers and the Nodes have their new addresses"
        yield Problem(fact, *location_of(mapping, "objects"), RENDER_ONLY_HINT, code="recovery-needs-key")


def _check_reused_addresses(mapping: Mapping) -> Iterator[Problem]:
    """Report a member or the API at another one's former address, and duplicate new addresses.

    Members and the API are identified only by address. A worker may have any node's former address.
    """
    entries = entries_of(mapping)
    servers = [entry for entry in entries if not entry.key.startswith("workers.")]
    former_owners = {entry.old: entry.name for entry in servers if not entry.stays}
    former_owners |= {address: member.name for member in mapping.servers for address in member.earlier}
    for entry in servers:
        if former_owners.get(entry.new, entry.name) != entry.name:
            fact = f"{entry.name} now has {entry.new}, which is the old address of {former_owners[entry.new]}"
            hint = f"etcd could not tell the two apart. Give {entry.name} another address, then run this command again"
            yield Problem(fact, *location_of(mapping, f"{entry.key}.new"), hint, code="reconnect-address-reused")
    owners: dict[object, AddressEntry] = {}
    for entry in entries:
        if (first := owners.setdefault(entry.new, entry)) is not entry:
            fact = f"{entry.name} and {first.name} have the same new address {entry.new}"
            hint = "give each its own address"
            yield Problem(fact, *location_of(mapping, f"{entry.key}.new"), hint, code="duplicate-address")
