"""Finds all nodes of a cluster from one of its hosts: the members through etcd, and the others through the API."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from etcd_renumber.inputs.collect import (
    Files,
    about_of,
    fetch,
    flags_of_api_server,
    flags_of_etcd,
    without_other_clusters,
)
from etcd_renumber.manifests.apiserver import servers_in_flags
from etcd_renumber.model.addresses import Address, is_loopback, url_of
from etcd_renumber.model.cluster_facts import ClusterFacts, merge_cluster_facts
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.mapping_types import NAME
from etcd_renumber.model.problem import Problem


@dataclass(frozen=True)
class FoundHost:
    """A server or a worker. `files` is empty if it could not be reached."""

    name: str
    address: Address
    target: str  # [USER@]HOST
    files: Files = field(default_factory=dict)

    @cached_property
    def about(self) -> HostFacts:
        """Return the parsed host.txt."""
        return about_of(self.files)


@dataclass(frozen=True)
class FoundCluster:
    """The hosts of a cluster. The members that the user named come first."""

    members: tuple[FoundHost, ...] = ()
    workers: tuple[FoundHost, ...] = ()
    api: ClusterFacts = field(default_factory=ClusterFacts)
    control_plane: tuple[FoundHost, ...] = ()  # without a member

    @property
    def hosts(self) -> tuple[FoundHost, ...]:
        """Return the servers, and then the workers."""
        return (*self.members, *self.control_plane, *self.workers)


def discover(targets: Sequence[str]) -> tuple[FoundCluster, list[Problem], list[Problem]]:
    """Return the cluster, the problems of the given hosts, and the problems of the hosts that were discovered."""
    collected, problems = fetch({target: [target] for target in targets})
    # A control plane node without a member leads to etcd through its --etcd-servers.
    without_etcd = {target: collected.pop(target) for target in list(collected) if _uses_remote_etcd(collected[target])}
    if without_etcd and not collected:
        collected, etcd_problems = _fetch_first_etcd_server(without_etcd)
        problems += etcd_problems
    given, member_problems = _given_members(collected)
    if not given:
        return FoundCluster(), problems + member_problems, []

    login = next(iter(without_etcd), given[0].target)
    # A VIP can move to another host at any time, so it is no SSH target.
    settled = [member for member in given if not _was_reached_at_vip(member.about)]
    members, unreached = _reach(list(_listed_members(given, settled, login)), login, are_members=True)
    members, ca_problems = _of_one_cluster([*settled, *members])

    given_nodes = {target: about_of(files) for target, files in without_etcd.items()}
    api = merge_cluster_facts(about.cluster for about in (*(member.about for member in members), *given_nodes.values()))
    if api.nodes is None:
        problems += [_api_not_read(target, about) for target, about in given_nodes.items()]
    listed = [_with_given_target(node, given_nodes) for node in _listed_nodes(api, members, login)]
    nodes, unreached_nodes = _reach(listed, login, are_members=False)
    labelled = {node.name for node in api.nodes or () if node.is_control_plane}
    control_plane = tuple(node for node in nodes if _is_control_plane(node, labelled))
    workers = tuple(node for node in nodes if node not in control_plane)
    missing = [_not_collected(member) for member in members if not member.files]
    cluster = FoundCluster(tuple(members), workers, api, control_plane)
    return cluster, problems + member_problems, [*unreached, *ca_problems, *missing, *unreached_nodes]


def _uses_remote_etcd(files: Files) -> bool:
    return not flags_of_etcd(files) and bool(_etcd_hosts_of(files))


def _etcd_hosts_of(files: Files) -> list[str]:
    hosts = (url_of(server).host for server in servers_in_flags(flags_of_api_server(files)))
    return [host for host in hosts if host and not is_loopback(host)]


def _fetch_first_etcd_server(control_plane: dict[str, Files]) -> tuple[dict[str, Files], list[Problem]]:
    """Return the files of the first host in --etcd-servers that answers, by target. It lists the other members."""
    targets = (as_same_user(login, host) for login, files in control_plane.items() for host in _etcd_hosts_of(files))
    all_problems = []
    for target in dict.fromkeys(targets):
        collected, problems = fetch({target: [target]})
        if collected:
            return collected, []
        all_problems += problems
    return {}, all_problems


def _with_given_target(node: FoundHost, given: dict[str, HostFacts]) -> FoundHost:
    """Return the node with the SSH target that the user has given for it, unless that is a VIP."""
    for target, about in given.items():
        if about.node_name == node.name and not _was_reached_at_vip(about):
            return replace(node, target=target)
    return node


def _is_control_plane(node: FoundHost, labelled: set[str]) -> bool:
    """Return whether the node runs kube-apiserver. If it was not reached, the label of its Node decides."""
    return node.about.role == "control-plane" if node.files else node.name in labelled


def _api_not_read(target: str, about: HostFacts) -> Problem:
    reason = next((reason for query, reason in about.not_checked if query in ("api", "nodes")), "no result")
    hint = "check that `kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes` works there"
    return Problem(f"could not list the Nodes on {target}: {reason}", target, hint=hint, code="cluster-facts-missing")


def _given_members(collected: dict[str, Files]) -> tuple[list[FoundHost], list[Problem]]:
    members: dict[str, FoundHost] = {}
    problems = []
    for target, files in collected.items():
        flags = flags_of_etcd(files)
        member = _member(flags.get("name", ""), flags.get("initial-advertise-peer-urls", ""), target)
        if member is None:
            fact = f"{target} has no etcd member with a name and an IP address in its peer URL"
            hint = "use --host only for control plane nodes and etcd members. Workers are found through the API"
            problems.append(Problem(fact, target, hint=hint, code="host-not-a-member"))
        elif member.name in members:
            fact = f"{target} and {members[member.name].target} both have an etcd member named {member.name}"
            hint = "give --host only once for each member"
            problems.append(Problem(fact, target, hint=hint, code="member-on-two-hosts"))
        else:
            members[member.name] = replace(member, files=files)
    return list(members.values()), problems


def _member(name: str, peer_urls: str, target: str) -> FoundHost | None:
    address = url_of(peer_urls.partition(",")[0]).address
    return FoundHost(name, address, target) if address and NAME.fullmatch(name) else None


def _was_reached_at_vip(about: HostFacts) -> bool:
    return any(str(vip) == about.reached for vip, _ in about.vips)


def _listed_members(given: Sequence[FoundHost], settled: Sequence[FoundHost], login: str) -> Iterator[FoundHost]:
    """Yield the members that are still to be reached, by name."""
    listed = (_member(name, urls, "") for host in given for name, urls in host.about.members)
    addresses = {member.name: member.address for member in (*listed, *given) if member}
    for name in sorted(addresses.keys() - {member.name for member in settled}):
        yield FoundHost(name, addresses[name], as_same_user(login, addresses[name]))


def _listed_nodes(api: ClusterFacts, members: Sequence[FoundHost], login: str) -> Iterator[FoundHost]:
    """Yield the Linux Nodes that are not on a member's host. `plan` reports Nodes that are missing from the mapping."""
    names = {name for member in members for name in (member.name, member.about.node_name)}
    addresses = {member.address for member in members}
    version = members[0].address.version
    for node in api.nodes or ():
        address = next((address for address in node.addresses if address.version == version), None)
        if address and node.system == "linux" and node.name not in names and addresses.isdisjoint(node.addresses):
            yield FoundHost(node.name, address, as_same_user(login, address))


def as_same_user(login: str, host: Address | str) -> str:
    """Return the SSH target of a host, with the user of the target `login`."""
    user, at_sign, _ = login.rpartition("@")
    return f"{user}{at_sign}{host}"


def _reach(hosts: Sequence[FoundHost], login: str, are_members: bool) -> tuple[list[FoundHost], list[Problem]]:
    """Collect the facts of these hosts. If the user's host is known by a name, the others may be too."""
    reached, problems = _fetch_from(hosts, are_members)
    if address_or_none(login.rpartition("@")[2]) is None:
        by_name = [replace(host, target=as_same_user(login, host.name)) for host in hosts if host.name not in reached]
        retried, _ = _fetch_from(by_name, are_members)
        # Another cluster may have a host of the same name.
        reached |= {name: host for name, host in retried.items() if host.about.interface_of(host.address)}
    return [reached.get(host.name, host) for host in hosts], [p for p in problems if p.key not in reached]


def _fetch_from(hosts: Sequence[FoundHost], are_members: bool) -> tuple[dict[str, FoundHost], list[Problem]]:
    targets = {host.name: [host.target] for host in hosts}
    collected, problems = fetch(targets, members=targets) if are_members else fetch(targets, workers=targets)
    return {host.name: replace(host, files=collected[host.name]) for host in hosts if host.name in collected}, problems


def _of_one_cluster(members: Sequence[FoundHost]) -> tuple[list[FoundHost], list[Problem]]:
    targets = {member.name: [member.target] for member in members}
    collected, problems = without_other_clusters({member.name: member.files for member in members}, targets)
    return [replace(member, files=collected.get(member.name, {})) for member in members], problems


def _not_collected(member: FoundHost) -> Problem:
    fact = f"no facts were collected for the member {member.name} at {member.address}"
    hint = "the member was added to the mapping. Check its `ssh:` there, then run collect again without --host"
    return Problem(fact, key=member.name, hint=hint, code="member-not-collected")
