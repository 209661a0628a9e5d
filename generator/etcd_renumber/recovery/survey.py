"""Collects the facts of the hosts that the user has named, and searches for the other nodes of their cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from etcd_renumber.inputs.collect import CONNECTIONS, THIS_MACHINE, collect_at_new_address
from etcd_renumber.inputs.discovery import as_same_user
from etcd_renumber.model.addresses import Address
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
    # A member that is discovered in the first round may be the first to reach the API, which lists the workers.
    tried: set[str] = set()
    while untried := [node for node in survey.missing if node.name not in tried]:
        tried |= {node.name for node in untried}
        # A host can be discovered twice: as a member, and as a Node of another name.
        by_node = {host.about.node_name: host for host in (*_find_missing_nodes(survey, untried), *survey.hosts)}
        survey = replace(survey, hosts=_sort_hosts(by_node.values()))
    return survey, unreached


def find_hosts_at(survey: RecoverySurvey, addresses: Iterable[Address], is_probe: bool) -> list[SurveyedHost]:
    """Return the nodes of this cluster that answer at these addresses."""
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        futures = [pool.submit(_collect_node_at, survey, address, is_probe) for address in addresses]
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
    if named := [host for host in hosts if host.target != THIS_MACHINE and host.about.state.cluster_ca]:
        ca = named[0].about.state.cluster_ca
        hosts = [host for host in hosts if host.target != THIS_MACHINE or host.about.state.cluster_ca == ca]
    problems = [problem for host in hosts for problem in _check_support(host)]
    members = [host for host in hosts if host.is_member]
    if not members and not problems and not unreached:
        message = f"there is no control plane node among these hosts: {', '.join(host.name for host in hosts)}"
        problems.append(Problem(message, hint=NO_MEMBER_HINT, code="no-control-plane-node"))
    if problems or not members:
        raise Refused(*unreached, *problems)

    return RecoverySurvey(_sort_hosts(_distinct_hosts(hosts, members[0])))


def _distinct_hosts(hosts: list[SurveyedHost], member: SurveyedHost) -> list[SurveyedHost]:
    """Return one host for each Node. Raises Refused for a copy of a node, or for another CA than that of `member`."""
    survey = RecoverySurvey(_sort_hosts(hosts))
    problems = []
    distinct: dict[str, SurveyedHost] = {}
    for host in hosts:
        first = distinct.setdefault(host.about.node_name, host)
        if host.about.state.cluster_ca != member.about.state.cluster_ca:
            message = f"{host.name} has another Kubernetes CA than {member.name}"
            hint = "check its address. If `kubeadm init` has created a new CA, this node must be reset and joined again"
            problems.append(Problem(message, host.place, host.name, hint, code="host-of-other-cluster"))
        elif survey.interfaces_of(first) != survey.interfaces_of(host):
            message = f"{host.place} and {first.place} both have the certificate of the Node {host.about.node_name}"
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
    elif about.role == "etcd" or (about.role == "control-plane" and not host.is_member):
        message = f"etcd and kube-apiserver are not both on {host.place}. `recover` cannot repair external etcd"
        hint = "use `etcd-renumber reconnect`, and then `method: bridge`"
        yield Problem(message, hint=hint, code="recovery-with-external-etcd")
    elif failed := find_failed_identity_queries(host):
        yield from failed
    elif not about.state.cluster_ca or not about.node_name:
        message = f"{host.place} is not a node of a kubeadm cluster: /etc/kubernetes/pki/ca.crt does not exist"
        yield Problem(message, hint=NO_MEMBER_HINT, code="not-a-node")


def _sort_hosts(hosts: Iterable[SurveyedHost]) -> tuple[SurveyedHost, ...]:
    """Return the members and then the workers, each sorted by name."""
    return tuple(sorted(hosts, key=lambda host: (not host.is_member, host.name)))


def _find_missing_nodes(survey: RecoverySurvey, nodes: Sequence[MissingNode]) -> list[SurveyedHost]:
    """Return those of the missing nodes that answer at one of their likely addresses."""
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        futures = [pool.submit(_find_missing_node, survey, node) for node in nodes]
    return [host for future in futures if (host := future.result())]


def _find_missing_node(survey: RecoverySurvey, node: MissingNode) -> SurveyedHost | None:
    for location in _likely_locations(survey, node):
        host = _collect_node_at(survey, location)
        if host and node.name in (host.name, host.about.node_name):
            return host
    return None


def _collect_node_at(survey: RecoverySurvey, location: Address | str, is_probe: bool = False) -> SurveyedHost | None:
    """Return the host at this address or name, if it is a supported node of this cluster."""
    target = as_same_user(survey.login, location)
    try:
        host = SurveyedHost(target, collect_at_new_address(target, is_probe=is_probe))
    except Refused:
        return None
    has_same_ca = host.about.state.cluster_ca == survey.members[0].about.state.cluster_ca
    return host if has_same_ca and not any(_check_support(host)) else None


def _likely_locations(survey: RecoverySurvey, node: MissingNode) -> list[Address | str]:
    """Return the same host part in the members' new subnet, the node's last address, and its name."""
    locations: list[Address | str] = []
    if node.address:
        if not node.is_connected and (shifted := same_host_part(survey, node.address)):
            locations.append(shifted)
        locations.append(node.address)
    if NODE_NAME.fullmatch(node.name):
        locations.append(node.name)
    return locations
