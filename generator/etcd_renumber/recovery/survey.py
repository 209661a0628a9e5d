"""Collects the facts of the hosts that the user has named, and looks for the other nodes of their cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from etcd_renumber.inputs.collect import CONNECTIONS, THIS_MACHINE, collect_at_new_address
from etcd_renumber.inputs.discovery import as_same_user
from etcd_renumber.model.change import Address
from etcd_renumber.model.mapping_types import NODE_NAME
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.addresses import same_host_part
from etcd_renumber.recovery.hosts import Host, Missing, Survey

VENDOR_PROCEDURES = {
    "K3s": "`k3s server --cluster-reset`: https://docs.k3s.io/cli/etcd-snapshot",
    "RKE2": "`rke2 server --cluster-reset`: https://docs.rke2.io/datastore/backup_restore",
    "k0s": "`k0s backup` and `k0s restore`: https://docs.k0sproject.io/stable/backup/",
    "MicroK8s": "https://microk8s.io/docs/restore-quorum",
}
NAME_A_MEMBER = "run this command on a control plane node, or name one with --host USER@NEW-ADDRESS"


def survey(targets: Sequence[str], chosen: Iterable[Address] = ()) -> tuple[Survey, list[Problem]]:
    """Return the cluster of these hosts, and the problems of those that were not reached. Raises Refused."""
    hosts, unreached = _collect(targets)
    found = replace(_cluster_of(hosts, unreached), chosen=frozenset(chosen))
    # A member that is found in the first round may be the first to reach the API, which lists the workers.
    tried: set[str] = set()
    while wanted := [one for one in found.missing if one.name not in tried]:
        tried |= {one.name for one in wanted}
        # A host can be found twice: as a member, and as a Node of another name.
        by_node = {host.about.node_name: host for host in (*_search(found, wanted), *found.hosts)}
        found = replace(found, hosts=_in_order(list(by_node.values())).hosts)
    return found, unreached


def hosts_at(found: Survey, addresses: Iterable[Address]) -> list[Host]:
    """Return the nodes of this cluster that answer at these addresses."""
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        answers = [pool.submit(_node_at, found, address) for address in addresses]
    return [host for answer in answers if (host := answer.result())]


def _collect(targets: Sequence[str]) -> tuple[list[Host], list[Problem]]:
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        answers = {target: pool.submit(collect_at_new_address, target) for target in dict.fromkeys(targets)}
    hosts: list[Host] = []
    problems: list[Problem] = []
    for target, answer in answers.items():
        try:
            hosts.append(Host(target, answer.result()))
        except Refused as refused:
            problems += refused.problems
    return hosts, problems


def _cluster_of(hosts: list[Host], unreached: list[Problem]) -> Survey:
    """Return the hosts as one cluster. This machine is left out if the user has named another cluster."""
    if named := [host for host in hosts if host.target != THIS_MACHINE and host.about.state.cluster_ca]:
        ca = named[0].about.state.cluster_ca
        hosts = [host for host in hosts if host.target != THIS_MACHINE or host.about.state.cluster_ca == ca]
    problems = [problem for host in hosts for problem in _unsupported(host)]
    members = [host for host in hosts if host.is_member]
    if not members and not problems and not unreached:
        fact = f"there is no control plane node among these hosts: {', '.join(host.name for host in hosts)}"
        problems.append(Problem(fact, hint=NAME_A_MEMBER, code="no-control-plane-node"))
    if problems or not members:
        raise Refused(*unreached, *problems)

    every = _in_order(hosts)
    distinct: dict[str, Host] = {}
    for host in hosts:
        first = distinct.setdefault(host.about.node_name, host)
        if host.about.state.cluster_ca != members[0].about.state.cluster_ca:
            fact = f"{host.name} has another Kubernetes CA than {members[0].name}"
            hint = "check its address. If `kubeadm init` has created a new CA, this node must be reset and joined again"
            problems.append(Problem(fact, host.place, host.name, hint, code="host-of-other-cluster"))
        elif every.interfaces_of(first) != every.interfaces_of(host):
            fact = f"{host.place} and {first.place} both have the certificate of the Node {host.about.node_name}"
            hint = "one is a copy of the other. Switch that one off, and leave out its --host"
            problems.append(Problem(fact, host.place, host.name, hint, code="node-on-two-hosts"))
    if problems:
        raise Refused(*problems)
    return _in_order(list(distinct.values()))


def _unsupported(host: Host) -> Iterator[Problem]:
    about = host.about
    if procedure := VENDOR_PROCEDURES.get(about.state.distribution):
        fact = f"{host.place} runs {about.state.distribution}, which is not supported"
        yield Problem(fact, hint=f"follow the vendor's procedure. See {procedure}", code="unsupported-distribution")
    elif about.role == "etcd" or (about.role == "control-plane" and not host.is_member):
        fact = f"etcd and kube-apiserver are not both on {host.place}. `recover` cannot repair external etcd"
        hint = "use `etcd-renumber reconnect`, and then `method: bridge`"
        yield Problem(fact, hint=hint, code="recovery-with-external-etcd")
    elif not about.state.cluster_ca or not about.node_name:
        fact = f"{host.place} is not a node of a kubeadm cluster: /etc/kubernetes/pki/ca.crt does not exist"
        yield Problem(fact, hint=NAME_A_MEMBER, code="not-a-node")


def _in_order(hosts: list[Host]) -> Survey:
    return Survey(tuple(sorted(hosts, key=lambda host: (not host.is_member, host.name))))


def _search(found: Survey, wanted: Sequence[Missing]) -> list[Host]:
    """Return those of the missing nodes that answer at one of their likely addresses."""
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        answers = [pool.submit(_find, found, one) for one in wanted]
    return [host for answer in answers if (host := answer.result())]


def _find(found: Survey, wanted: Missing) -> Host | None:
    for place in _likely_places(found, wanted):
        host = _node_at(found, place)
        if host and wanted.name in (host.name, host.about.node_name):
            return host
    return None


def _node_at(found: Survey, place: Address | str) -> Host | None:
    target = as_same_user(found.login, place)
    try:
        host = Host(target, collect_at_new_address(target))
    except Refused:
        return None
    has_same_ca = host.about.state.cluster_ca == found.members[0].about.state.cluster_ca
    return host if has_same_ca and not any(_unsupported(host)) else None


def _likely_places(found: Survey, wanted: Missing) -> list[Address | str]:
    """Return the same host part in the members' new subnet, the node's last address, and its name."""
    places: list[Address | str] = []
    if wanted.address:
        if not wanted.is_connected and (shifted := same_host_part(found, wanted.address)):
            places.append(shifted)
        places.append(wanted.address)
    if NODE_NAME.fullmatch(wanted.name):
        places.append(wanted.name)
    return places
