"""What the hosts said of themselves, where `etcd-renumber collect` has asked them: what the manifests cannot show."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime, timedelta, timezone

from etcd_renumber.methods import METHODS
from etcd_renumber.model.about_host import AboutHost
from etcd_renumber.model.addresses import addresses_in, is_loopback, ssh_targets, url_of
from etcd_renumber.model.change import Cluster, Member, Problem

LOCAL_NAMES = ("lb.kubesphere.local", "apiserver.cluster.local")  # of KubeKey and Sealos, in /etc/hosts
FRESH = timedelta(days=1)
SPARE = 200 * 1024  # KiB beside the copies of the database


def host_rules(cluster: Cluster) -> Iterator[Problem]:
    """Nothing for a host that was not asked."""
    asked = [(m, cluster.facts[m.name].about) for m in cluster.mapping.members]
    hosts = [(member, about) for member, about in asked if about]
    yield from _who_has_moved(cluster, hosts)
    yield from _local_balancers(cluster, hosts)
    for member, about in hosts:
        place = str(cluster.facts[member.name].folder / "host.txt")
        yield from _of_host(cluster, member, about, place)
        yield from _of_calls(cluster, member, about, place)
    for key in ("kubelet", "etcd"):
        minors = {".".join(said.split(".")[:2]): m.name for m, about in hosts if (said := getattr(about, key))}
        if len(minors) > 1:
            fact = f"{key}s of different versions: {', '.join(f'{minor} on {name}' for minor, name in minors.items())}"
            yield Problem(fact, "", key, "end the upgrade first, or see that it is meant so", "warning")
    if strangers := {name for _, about in hosts for name, _ in about.members} - cluster.facts.keys():
        fact = f"etcd has members that the mapping lacks: {', '.join(sorted(strangers))}"
        hint = "add them, with `stays: true` where one keeps its address; remove from etcd one that is gone for good"
        yield Problem(fact, cluster.mapping.places.get("members", ""), "members", hint, "warning")


def _local_balancers(cluster: Cluster, hosts: list[tuple[Member, AboutHost]]) -> Iterator[Problem]:
    """Where kubelet calls its own host, workers do so, too: each has a balancer with the addresses of the control plane."""
    calls = [(m, server) for m, about in hosts for file, server in about.servers if file.endswith("/kubelet.conf")]
    local = [(m, server) for m, server in calls if is_loopback(host := url_of(server).host) or host in LOCAL_NAMES]
    if local and not cluster.mapping.workers:
        member, server = local[0]
        fact = f"kubelet of {member.name} calls {server}: workers may each have a balancer that lists the old addresses"
        hint = (
            "add the new addresses there before an old one goes. Name them under `workers:`, and their `move` checks it"
        )
        yield Problem(fact, str(cluster.facts[member.name].folder / "host.txt"), "workers", hint, "warning")


def _of_calls(cluster: Cluster, member: Member, about: AboutHost, place: str) -> Iterator[Problem]:
    """Who goes by an old address, and is not in the plan."""
    mapping, name = cluster.mapping, member.name
    others = {m.old: m.name for m in mapping.members if not m.stays and m.name not in (name, mapping.endpoint)}
    for file, server in about.servers:
        if (address := url_of(server).address) in others:
            hint = f"where that is the controlPlaneEndpoint, write `endpoint: {others[address]}` into the mapping"
            yield Problem(
                f"{file} of {name} calls {address}, the old address of another member", place, name, hint, "warning"
            )
    if member.stays:
        return
    known = {a for m in mapping.members for a in (m.old, m.new)}
    known |= {a for api in mapping.apiservers or () for a in (api.address, *api.calls_from)}
    known |= {interface.ip for f in cluster.facts.values() if f.about for interface, _ in f.about.addresses}
    if callers := [str(a) for a in about.callers if a not in known and not a.is_loopback]:
        fact = f"etcd of {name} has clients that the mapping lacks: {', '.join(callers[:10])}"
        yield Problem(fact, place, name, f"give them {member.new} beside {member.old}, before its move", "warning")
    targets = ssh_targets(member.ssh, str(member.old), str(member.new))
    if about.reached == str(member.old) and len(targets) == 1 and not member.old_stays:
        user = "".join(targets[0].rpartition("@")[:2])
        hint = f"run.sh would lose the host, unless that name follows: write `ssh: [{targets[0]}, {user}{member.new}]`"
        yield Problem(f"ssh to {targets[0]} arrives at {member.old}, which goes", place, name, hint, "warning")


def _who_has_moved(cluster: Cluster, hosts: list[tuple[Member, AboutHost]]) -> Iterator[Problem]:
    """Whose old address is gone while its etcd still has it: that one cannot start."""
    down, method = [], METHODS[cluster.mapping.method]
    for member, about in hosts:
        etcd, there = cluster.facts[member.name].etcd, {interface.ip for interface, _ in about.addresses}
        if member.stays or not etcd or not there:
            continue
        recorded = {address for address, _ in addresses_in(etcd.flags.get("initial-advertise-peer-urls", ""))}
        if not there & {member.old, member.new}:
            fact = f"{member.name} has neither {member.old} nor {member.new}, but {', '.join(sorted(map(str, there)))}"
            hint = "correct its addresses in the mapping, or `ssh:`, if another host has answered"
            yield Problem(fact, cluster.mapping.places.get("members", ""), member.name, hint)
        elif member.old not in there and member.old in recorded:
            down.append(member.name)
    if down and method.needs_quorum:
        fact = f"the old address is gone from {', '.join(down)}, and etcd there still has it"
        hint = "method: bridge: its first line lets the old addresses work again"
        yield Problem(fact, cluster.mapping.places.get("method", ""), "method", hint, "warning")
    elif not down and method.begins_down and len(hosts) == len(cluster.mapping.members):
        fact = "every host still has its old address"
        hint = "method: rolling, which keeps the cluster up"
        yield Problem(fact, cluster.mapping.places.get("method", ""), "method", hint, "warning")


def _of_host(cluster: Cluster, member: Member, about: AboutHost, place: str) -> Iterator[Problem]:
    name = member.name
    if about.collected and datetime.now(timezone.utc) - about.collected > FRESH:
        fact = f"the facts of {name} are of {about.collected:%Y-%m-%d %H:%M} UTC"
        yield Problem(fact, place, name, "collect them again: `preflight` refuses what has changed since", "warning")
    for interface, is_leased in about.addresses:
        if is_leased and interface.ip in (member.old, member.new):
            fact = f"{interface.ip} of {name} is leased by DHCP"
            yield Problem(fact, place, name, "reserve it there, or set it on the host: a lease can end", "warning")
    if about.free and about.free < 2 * about.data + SPARE:
        fact = f"{name} has {about.free // 1024} MiB free in /var/lib, and a database of {about.data // 1024} MiB"
        yield Problem(fact, place, name, "make room for a snapshot and copies of the files", "warning")
    if member.stays:
        return
    if str(member.old) in about.resolves.split() and not cluster.mapping.hosts_file:
        fact = f"the name of {name} leads to {member.old} there"
        hint = "in /etc/hosts: `hosts_file: true` in the mapping, else correct it in DNS"
        yield Problem(fact, place, name, hint, "note")
    for address, file in about.networks:
        if address == str(member.old) and not member.old_stays:
            fact = f"{file} of {name} brings {member.old} back at the next boot"
            yield Problem(fact, place, name, f"write {member.new} there when the old address goes", "note")
    if not about.has_ca_key:
        fact = f"the key of etcd's CA is not on {name}"
        yield Problem(fact, place, name, "`prepare` asks for certificates that you sign where it is", "note")
