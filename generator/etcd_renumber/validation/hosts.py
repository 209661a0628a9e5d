"""Checks what `etcd-renumber collect` has recorded in each member's host.txt, and the manifests cannot show."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime, timedelta, timezone
from functools import lru_cache

from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import Address, addresses_in, is_loopback, ssh_targets, url_of
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.nodes import cluster_facts_of
from etcd_renumber.validation.entries import RECOVER, format_list, host_facts_path, location_of

# KubeKey and Sealos write these names for the API into /etc/hosts.
LOCAL_NAMES = ("lb.kubesphere.local", "apiserver.cluster.local")
MAX_FACTS_AGE = timedelta(days=1)
# The disk space that is needed in addition to the copies of the database.
SPARE_DISK_KIB = 200 * 1024
KUBELET_CONF = "/etc/kubernetes/kubelet.conf"


def check_hosts(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems of the servers. A host without a host.txt is skipped."""
    collected = [(member, cluster.facts[member.name].about) for member in cluster.mapping.servers]
    hosts = [(member, about) for member, about in collected if about]
    # A move of the whole cluster has the facts of every node, and its own rules for these.
    if not cluster.mapping.moves_cluster:
        yield from _check_configured_addresses(cluster, hosts)
        yield from _check_local_load_balancers(cluster, hosts)
        yield from _check_api_name_in_hosts_file(cluster, hosts)
        yield from _check_hosts_with_both_addresses(cluster, hosts)
    for member, about in hosts:
        place = str(cluster.facts[member.name].folder / "host.txt")
        yield from _check_host(cluster, member, about, place)
        yield from _check_clients_of_old_address(cluster, member, about, place)
        yield from (replace(problem, severity="warning") for problem in check_node_state(member.name, about, place))
    for key in ("kubelet", "etcd"):
        minors = {
            ".".join(version.split(".")[:2]): member.name for member, about in hosts if (version := getattr(about, key))
        }
        if len(minors) > 1:
            fact = (
                f"the hosts run different versions of {key}: "
                f"{', '.join(f'{minor} on {name}' for minor, name in minors.items())}"
            )
            yield Problem(
                fact,
                "",
                key,
                "finish the upgrade first, or confirm that the difference is intended",
                "warning",
                code="versions-differ",
            )
    if unlisted := {name for _, about in hosts for name, _ in about.members} - cluster.facts.keys():
        fact = f"etcd has members that are not in the mapping: {', '.join(sorted(unlisted))}"
        hint = (
            "add them to the mapping, with `stays: true` if they keep their address. If a member is permanently "
            "gone, remove it from etcd"
        )
        yield Problem(
            fact, cluster.mapping.places.get("members", ""), "members", hint, "warning", code="member-not-in-mapping"
        )


def _check_local_load_balancers(cluster: Cluster, hosts: list[tuple[Member, HostFacts]]) -> Iterator[Problem]:
    """Warn if kubelet connects to its own host.

    The workers then probably do the same, each through a local load balancer that lists the control plane's addresses.
    """
    servers = [
        (member, server) for member, about in hosts for file, server in about.servers if file.endswith("/kubelet.conf")
    ]
    local = [
        (member, server)
        for member, server in servers
        if is_loopback(host := url_of(server).host) or host in LOCAL_NAMES
    ]
    nodes = cluster_facts_of(cluster).nodes
    may_have_workers = nodes is None or any(not node.is_control_plane for node in nodes)
    if local and may_have_workers and not cluster.mapping.workers:
        member, server = local[0]
        fact = (
            f"kubelet on {member.name} connects to {server}, so workers, if there are any, may have a local load "
            "balancer that lists the old addresses"
        )
        hint = (
            "add the new addresses to those load balancers before an old address is removed. If you list the workers "
            "under `workers:`, their `move` phase checks this"
        )
        yield Problem(
            fact,
            str(cluster.facts[member.name].folder / "host.txt"),
            "workers",
            hint,
            "warning",
            code="local-load-balancer",
        )


def _check_api_name_in_hosts_file(cluster: Cluster, hosts: list[tuple[Member, HostFacts]]) -> Iterator[Problem]:
    mapping = cluster.mapping
    api_names = [(member.name, name) for member, about in hosts for name in _names_of_old_address(member, about)]
    if not api_names:
        return
    names = format_list(host for host, _ in api_names)
    fact = f"/etc/hosts on {names} seems to lead the API's name {api_names[0][1]} to the old address"
    restart = "restart kube-proxy before `check-references`, because a pod keeps its own copy of that file"
    if mapping.hosts_file:
        yield Problem(fact, *location_of(mapping, "hosts_file"), restart, "note", code="kube-proxy-needs-restart")
    else:
        hint = f"set `hosts_file: true`, or `move` fails because kubelet keeps the old address. Also {restart}"
        yield Problem(fact, *location_of(mapping, "hosts_file"), hint, "warning", code="api-name-in-hosts-file")


def _names_of_old_address(member: Member, about: HostFacts) -> list[str]:
    """Return the servers in the kubeconfigs that /etc/hosts leads to the member's old address."""
    if member.stays:
        return []
    # Facts of older releases do not have /etc/hosts.
    if not about.role:
        return [name for _, server in about.servers if (name := url_of(server).host) in LOCAL_NAMES]
    return api_names_for(about, member.old)


def _check_hosts_with_both_addresses(cluster: Cluster, hosts: list[tuple[Member, HostFacts]]) -> Iterator[Problem]:
    """Report programs that choose their own address. They keep the old one if it stays on the host."""
    mapping = cluster.mapping
    nodes = [
        (member.name, about)
        for member, about in hosts
        if member.old_stays and any(file.endswith("/kubelet.conf") for file, _ in about.servers)
    ]
    if names := [name for name, about in nodes if about.lacks_node_ip]:
        fact = f"kubelet on {format_list(names)} has no --node-ip, so its Node would keep the old address, which stays"
        hint = (
            "`preflight` fails without it. Add --node-ip with the old address to /var/lib/kubelet/kubeadm-flags.env, "
            "and restart kubelet. If workers change their interface too, write `old:` and `new:` for them instead"
        )
        yield Problem(fact, host_facts_path(mapping, names[0]), names[0], hint, "warning", code="node-ip-missing")
    if names := [name for name, _ in nodes]:
        fact = f"the network plugin may keep using the old address of {format_list(names)}, which stays"
        hint = (
            "flannel and Calico choose an interface themselves. To move the pods' traffic too, set flannel's --iface "
            "or Calico's IP_AUTODETECTION_METHOD"
        )
        yield Problem(
            fact, host_facts_path(mapping, names[0]), names[0], hint, "note", code="plugin-may-keep-old-address"
        )


def _check_clients_of_old_address(cluster: Cluster, member: Member, about: HostFacts, place: str) -> Iterator[Problem]:
    """Warn about kubeconfigs, etcd clients and SSH targets that use an old address, and that no step updates."""
    mapping = cluster.mapping
    name = member.name
    others = {
        other.old: other.name
        for other in mapping.members
        if not other.stays and other.name not in (name, mapping.endpoint)
    }
    for file, server in about.servers:
        if (address := url_of(server).address) in others and not mapping.moves_cluster:
            hint = f"if this address is the controlPlaneEndpoint, add `endpoint: {others[address]}` to the mapping"
            yield Problem(
                f"{file} on {name} points to {address}, the old address of another member",
                place,
                name,
                hint,
                "warning",
                code="kubeconfig-uses-other-member",
            )
    if member.stays:
        return
    known = {address for other in mapping.members for address in (other.old, other.new)}
    known |= {address for api in mapping.apiservers or () for address in (api.address, *api.calls_from)}
    known |= {interface.ip for facts in cluster.facts.values() if facts.about for interface, _ in facts.about.addresses}
    if clients := [str(address) for address in about.callers if address not in known and not address.is_loopback]:
        fact = f"etcd on {name} has clients that are not in the mapping: {', '.join(clients[:10])}"
        yield Problem(
            fact,
            place,
            name,
            f"configure these clients with both {member.old} and {member.new} before this member moves",
            "warning",
            code="unknown-etcd-clients",
        )
    targets = ssh_targets(member.ssh, str(member.old), str(member.new))
    if about.reached == str(member.old) and len(targets) == 1 and not member.old_stays:
        user = "".join(targets[0].rpartition("@")[:2])
        hint = (
            f"run.sh will lose access to the host unless that name is updated. Write `ssh: [{targets[0]}, "
            f"{user}{member.new}]`"
        )
        yield Problem(
            f"SSH to {targets[0]} connects to {member.old}, which will be removed",
            place,
            name,
            hint,
            "warning",
            code="ssh-uses-old-address",
        )


def _check_configured_addresses(cluster: Cluster, hosts: list[tuple[Member, HostFacts]]) -> Iterator[Problem]:
    """Compare each host's addresses with the mapping and the method.

    An etcd cannot start if it still uses an old address that its host no longer has.
    """
    down = []
    method = METHODS[cluster.mapping.method]
    for member, about in hosts:
        etcd = cluster.facts[member.name].etcd
        configured = {interface.ip for interface, _ in about.addresses}
        if member.stays or not etcd or not configured:
            continue
        in_peer_url = {address for address, _ in addresses_in(etcd.flags.get("initial-advertise-peer-urls", ""))}
        if not configured & {member.old, member.new}:
            fact = (
                f"{member.name} has neither {member.old} nor {member.new}. Its addresses are "
                f"{', '.join(sorted(map(str, configured)))}"
            )
            hint = "correct its addresses in the mapping, or correct `ssh:` if the facts came from the wrong host"
            yield Problem(
                fact, cluster.mapping.places.get("members", ""), member.name, hint, code="host-address-mismatch"
            )
        elif member.old not in configured and member.old in in_peer_url:
            down.append(member.name)
    unchanged = [member for member, about in hosts if any(own.ip == member.old for own, _ in about.addresses)]
    if down and method.needs_quorum:
        fact = f"the old address is no longer configured on {', '.join(down)}, but etcd there still uses it"
        hint = f"use {RECOVER}. If only etcd members have moved, `method: bridge` works too"
        yield Problem(
            fact,
            cluster.mapping.places.get("method", ""),
            "method",
            hint,
            "warning",
            code="old-address-already-removed",
        )
    elif method.begins_down and len(unchanged) == len(cluster.mapping.members):
        fact = "every host still has its old address"
        hint = (
            "this method is right if the hosts will be switched off and come up with their new addresses. If they "
            "can have both addresses for a while, use `method: rolling`, which keeps the cluster available"
        )
        yield Problem(
            fact, cluster.mapping.places.get("method", ""), "method", hint, "warning", code="bridge-not-needed"
        )


def is_outdated(about: HostFacts) -> bool:
    """Return whether these facts are more than a day old."""
    return about.collected is not None and datetime.now(timezone.utc) - about.collected > MAX_FACTS_AGE


def _check_host(cluster: Cluster, member: Member, about: HostFacts, place: str) -> Iterator[Problem]:
    name = member.name
    if is_outdated(about):
        fact = (
            f"the facts of {name} are more than a day old: they were collected on {about.collected:%Y-%m-%d %H:%M} UTC"
        )
        yield Problem(
            fact,
            place,
            name,
            "collect them again: `preflight` fails if the host has changed since then",
            "warning",
            code="facts-outdated",
        )
    for interface, is_leased in about.addresses:
        if is_leased and interface.ip in (member.old, member.new):
            fact = f"{interface.ip} on {name} is a DHCP lease"
            yield Problem(
                fact,
                place,
                name,
                "reserve the address on the DHCP server or configure it statically, because a lease can expire",
                "warning",
                code="address-from-dhcp",
            )
    if about.free and about.free < 2 * about.data + SPARE_DISK_KIB:
        fact = (
            f"{name} has only {about.free // 1024} MiB free in /var/lib, and its database uses {about.data // 1024} MiB"
        )
        yield Problem(
            fact, place, name, "free up space for a snapshot and the file backups", "warning", code="low-disk-space"
        )
    if member.stays:
        return
    is_reported = cluster.mapping.moves_cluster and member.old in hosts_entries(about)
    if str(member.old) in about.resolves.split() and not cluster.mapping.hosts_file and not is_reported:
        fact = f"on {name}, the host's own name resolves to {member.old}"
        hint = "if the name is in /etc/hosts, set `hosts_file: true` in the mapping. Otherwise, update DNS"
        yield Problem(fact, place, name, hint, "note", code="host-name-resolves-to-old-address")
    for address, file in about.networks:
        if address == str(member.old) and not member.old_stays and cluster.mapping.host_network != "auto":
            fact = f"{file} on {name} will restore {member.old} at the next boot"
            yield Problem(
                fact,
                place,
                name,
                f"write {member.new} into that file when you remove the old address",
                "note",
                code="old-address-in-network-config",
            )
    if not about.has_ca_key:
        fact = f"the etcd CA key is not on {name}"
        yield Problem(
            fact,
            place,
            name,
            "`prepare` writes certificate requests. Sign them on the machine that has the key",
            "note",
            code="ca-key-not-on-host",
        )


def hosts_entries(about: HostFacts) -> dict[Address, set[str]]:
    """Return the names of each address in the host's /etc/hosts."""
    return _parse_hosts_file(next((file.lines for file in about.files if file.kind == "hosts"), ()))


def api_names_for(about: HostFacts, address: Address) -> list[str]:
    """Return the servers in the host's kubeconfigs that its /etc/hosts leads to this address."""
    names = hosts_entries(about).get(address, set())
    return sorted(names.intersection(url_of(server).host for _, server in about.servers))


# Many nodes have the same file.
@lru_cache(maxsize=16)
def _parse_hosts_file(lines: tuple[str, ...]) -> dict[Address, set[str]]:
    entries: dict[Address, set[str]] = {}
    for fields in (line.lower().split() for line in lines):
        if fields and (address := address_or_none(fields[0])):
            entries.setdefault(address, set()).update(fields[1:])
    return entries


def check_node_state(name: str, about: HostFacts, place: str) -> Iterator[Problem]:
    """Yield the causes that keep a node down at any address: expired certificates, and a changed host name."""
    yield from _check_certificate_expiry(name, about, place)
    registered = about.node_name
    configured = about.state.kubelet_name
    # A cloud provider chooses the Node's name itself.
    if registered and configured and registered != configured and not about.cloud_provider:
        fact = f"the host name has changed: kubelet calls itself {configured}, but its certificate is for {registered}"
        hint = (
            f"on that host, run `sudo hostnamectl set-hostname {registered}`. To keep the new host name, add "
            f"--hostname-override={registered} to /var/lib/kubelet/kubeadm-flags.env instead. Then run "
            "`sudo systemctl restart kubelet`, and this command again"
        )
        yield Problem(fact, place, name, hint, code="host-name-changed")


def _check_certificate_expiry(name: str, about: HostFacts, place: str) -> Iterator[Problem]:
    dates = dict(about.state.expired)
    ca_files = [file for file in dates if file.endswith("/ca.crt")]
    renewable = [file for file in dates if file not in (*ca_files, KUBELET_CONF)]
    if ca_files:
        fact = f"the CA on {name} expired on {dates[ca_files[0]]}: {format_list(ca_files)}"
        hint = 'kubeadm cannot renew a CA. Follow "Manual Rotation of CA Certificates" in Kubernetes\' documentation'
        yield Problem(fact, place, name, hint, code="ca-expired")
        return
    if renewable:
        fact = f"certificates on {name} expired on {dates[renewable[0]]}: {format_list(renewable)}"
        hint = (
            "on that host, run `sudo kubeadm certs renew all`. It needs no API. If your ~/.kube/config is a copy of "
            "admin.conf, copy that again. Then run this command again"
        )
        yield Problem(fact, place, name, hint, code="certificate-expired")
    if KUBELET_CONF in dates:
        fact = f"kubelet's certificate on {name} expired on {dates[KUBELET_CONF]}"
        hint = (
            "on a control plane node, run `sudo kubeadm kubeconfig user --org system:nodes --client-name "
            f"system:node:{about.node_name or name}`. Save its output as {KUBELET_CONF} on {name}, with mode 600 and "
            "the `server:` of the present file, and delete /var/lib/kubelet/pki/kubelet-client-current.pem there. "
            "Then run this command again"
        )
        yield Problem(fact, place, name, hint, code="kubelet-certificate-expired")
