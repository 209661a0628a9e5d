"""Collects the facts of the hosts that the user has named, and searches for the other nodes of their cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from etcd_renumber.inputs.collect import CONNECTIONS, THIS_MACHINE, collect_at_new_address
from etcd_renumber.inputs.discovery import as_same_user
from etcd_renumber.manifests.apiserver import servers_in_flags
from etcd_renumber.model.addresses import Address, is_loopback, url_of
from etcd_renumber.model.mapping_types import NODE_NAME
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.addresses import same_host_part
from etcd_renumber.recovery.failed_queries import find_failed_identity_queries
from etcd_renumber.recovery.hosts import MissingNode, RecoverySurvey, SurveyedHost

VENDOR_PROCEDURES = {
    "K3s": "`k3s server --cluster-reset`: https://docs.k3s.io/cli/etcd-snapshot",
    "RKE2": "`rke2 server --cluster-reset`: https://docs.rke2.io/datastore/backup_restore",
    "k0s": "`k0s backup` and `k0s restore`: https://docs.k0sproject.io/stable/backup/",
    "MicroK8s": "https://microk8s.io/docs/restore-quorum",
}
NO_MEMBER_HINT = "run this command on a control plane node, or name one with --host USER@NEW-ADDRESS"


def survey_cluster(targets: Sequence[str], chosen: Iterable[Address] = ()) -> tuple[RecoverySurvey, list[Problem]]:
    """Return the cluster of these hosts, and the problems of those that were not reached. Raises Refused."""
    hosts, unreached = _collect_hosts(targets)
    survey = replace(_cluster_of(hosts, unreached), chosen=frozenset(chosen))
    if not survey.members:
        survey = replace(survey, hosts=_sort_hosts([*survey.hosts, _find_first_member(survey, unreached)]))
    # A member that is discovered in the first round may be the first to reach the API, which lists the workers.
    tried: set[str] = set()
    while untried := [node for node in survey.missing if node.name not in tried]:
        tried |= {node.name for node in untried}
        # A host can be discovered twice: as a member, and as a Node of another name.
        by_node = {host.identity: host for host in (*_find_missing_nodes(survey, untried), *survey.hosts)}
        survey = replace(survey, hosts=_sort_hosts(by_node.values()))
    return survey, unreached


def find_hosts_at(survey: RecoverySurvey, addresses: Iterable[Address], is_probe: bool) -> list[SurveyedHost]:
    """Return the nodes of this cluster that answer at these addresses."""
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        futures = [pool.submit(_collect_node_at, survey, address, [address], is_probe) for address in addresses]
    return [host for future in futures if (host := future.result())]


def search_hosts(survey: RecoverySurvey) -> tuple[RecoverySurvey, list[Problem]]:
    """Collect the facts again, with references. A host that does not answer keeps its facts, which have no search."""
    hosts, unreached = _collect_hosts([host.target for host in survey.hosts], with_references=True)
    # A target can be a VIP, which may have moved to another host.
    by_name = {host.name: host for host in hosts}
    return replace(survey, hosts=tuple(by_name.get(host.name, host) for host in survey.hosts)), unreached


def _collect_hosts(targets: Sequence[str], with_references: bool = False) -> tuple[list[SurveyedHost], list[Problem]]:
    """Return the hosts that were reached, and the problems of the others."""
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        futures = {
            target: pool.submit(collect_at_new_address, target, with_references) for target in dict.fromkeys(targets)
        }
    hosts: list[SurveyedHost] = []
    problems: list[Problem] = []
    for target, future in futures.items():
        try:
            hosts.append(SurveyedHost(target, future.result()))
        except Refused as refused:
            problems += refused.problems
    return hosts, problems


def _cluster_of(hosts: list[SurveyedHost], unreached: list[Problem]) -> RecoverySurvey:
    """Return the hosts as one cluster. This machine is left out if the user has named another cluster."""
    remote = (host for host in _sort_hosts(hosts) if host.target != THIS_MACHINE)
    if named := [host for host in remote if host.about.state.cluster_ca or host.about.state.etcd_ca]:
        hosts = [host for host in hosts if host.target != THIS_MACHINE or host.belongs_to(named[0])]
    problems = [problem for host in hosts for problem in _check_support(host)]
    control_plane = [host for host in hosts if host.roles.control_plane]
    if not control_plane and not problems and not unreached:
        message = f"there is no control plane node among these hosts: {', '.join(host.name for host in hosts)}"
        problems.append(Problem(message, hint=NO_MEMBER_HINT, code="no-control-plane-node"))
    if problems or not control_plane:
        raise Refused(*unreached, *problems)

    return RecoverySurvey(_sort_hosts(_distinct_hosts(hosts, control_plane[0])))


def _distinct_hosts(hosts: list[SurveyedHost], reference: SurveyedHost) -> list[SurveyedHost]:
    """Return each host once. Raises Refused for a copy of a host, or for another CA than that of `reference`."""
    survey = RecoverySurvey(_sort_hosts(hosts))
    problems = []
    distinct: dict[str, SurveyedHost] = {}
    for host in hosts:
        first = distinct.setdefault(host.identity, host)
        if not host.belongs_to(reference):
            message = f"{host.name} has another {'Kubernetes' if host.roles.node else 'etcd'} CA than {reference.name}"
            hint = "check its address. If `kubeadm init` has created a new CA, this node must be reset and joined again"
            problems.append(Problem(message, host.place, host.name, hint, code="host-of-other-cluster"))
        elif survey.interfaces_of(first) != survey.interfaces_of(host):
            message = f"{host.place} and {first.place} both have the certificate of {host.identity}"
            hint = "one host is a copy of the other. Switch the copy off, and remove its --host"
            problems.append(Problem(message, host.place, host.name, hint, code="node-on-two-hosts"))
    if problems:
        raise Refused(*problems)
    return list(distinct.values())


def _check_support(host: SurveyedHost) -> Iterator[Problem]:
    about = host.about
    if procedure := VENDOR_PROCEDURES.get(about.state.distribution):
        message = f"{host.place} runs {about.state.distribution}, which is not supported"
        yield Problem(message, hint=f"follow the vendor's procedure. See {procedure}", code="unsupported-distribution")
    elif about.role in ("etcd", "control-plane") and not host.is_member and not _has_remote_etcd(host):
        message = f"etcd seems to run on {host.place}, but no static pod or etcd.service has its settings"
        hint = "`recover` cannot repair an etcd that is started in another way, or a local proxy for etcd"
        yield Problem(message, hint=hint, code="recovery-with-external-etcd")
    elif failed := find_failed_identity_queries(host):
        yield from failed
    elif host.roles.node and not (about.state.cluster_ca and about.node_name):
        message = f"{host.place} is not a node of a kubeadm cluster: /etc/kubernetes/pki/ca.crt does not exist"
        yield Problem(message, hint=NO_MEMBER_HINT, code="not-a-node")


def _has_remote_etcd(host: SurveyedHost) -> bool:
    return any(not is_loopback(url_of(server).host) for server in servers_in_flags(host.api_flags))


def _sort_hosts(hosts: Iterable[SurveyedHost]) -> tuple[SurveyedHost, ...]:
    """Return the control plane nodes, the other members and the workers, each sorted by name."""
    return tuple(sorted(hosts, key=lambda host: (not host.roles.control_plane, not host.is_member, host.name)))


def _find_first_member(survey: RecoverySurvey, unreached: Sequence[Problem]) -> SurveyedHost:
    """Return a member at a likely address for an entry of --etcd-servers. It lists the others. Raises Refused."""
    listed = dict.fromkeys(address for host in survey.control_plane for address in host.remote_etcd_addresses)
    for address in listed:
        for location in filter(None, (same_host_part(survey, address), address)):
            if (host := _collect_node_at(survey, location, [address])) and host.is_member:
                return host
    message = f"etcd does not run on {survey.control_plane[0].name}, and none of its members was found"
    hint = "add --host USER@NEW-ADDRESS for each host of etcd"
    raise Refused(*unreached, Problem(message, hint=hint, code="no-member-found"))


def _find_missing_nodes(survey: RecoverySurvey, nodes: Sequence[MissingNode]) -> list[SurveyedHost]:
    """Return those of the missing nodes that answer at one of their likely addresses."""
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        futures = [pool.submit(_find_missing_node, survey, node) for node in nodes]
    return [host for future in futures if (host := future.result())]


def _find_missing_node(survey: RecoverySurvey, node: MissingNode) -> SurveyedHost | None:
    for location in _likely_locations(survey, node):
        host = _collect_node_at(survey, location, [node.address, node.name] if node.address else [node.name])
        if host and node.name in (host.name, host.about.node_name):
            return host
    return None


def _collect_node_at(
    survey: RecoverySurvey, location: Address | str, known_as: Sequence[Address | str], is_probe: bool = False
) -> SurveyedHost | None:
    """Return the host at this address or name, if it is a supported node of this cluster.

    `known_as` has the former address or the name of the node that is expected there.
    """
    target = as_same_user(survey.login, location)
    try:
        host = SurveyedHost(
            target, collect_at_new_address(target, is_probe=is_probe, guessed_for=[*map(str, known_as)])
        )
    except Refused:
        return None
    return host if host.belongs_to(survey.control_plane[0]) and not any(_check_support(host)) else None


def _likely_locations(survey: RecoverySurvey, node: MissingNode) -> list[Address | str]:
    """Return the same host part in the members' new subnet, the node's last address, and its name."""
    locations: list[Address | str] = []
    if node.address:
        shifted = same_host_part(survey, node.address)
        # A connected node may have moved too: kubelet still reaches an API that has a name, or whose address stays.
        locations += filter(None, (node.address, shifted) if node.is_connected else (shifted, node.address))
    if NODE_NAME.fullmatch(node.name):
        locations.append(node.name)
    return locations
