"""Checks that the mapping lists each server under the key for its roles, in a move of the whole cluster or a recovery."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.apiserver import address_of, servers_in_flags
from etcd_renumber.model.change import Cluster, Facts
from etcd_renumber.model.problem import Problem, Severity
from etcd_renumber.planning.host_layout import api_flags
from etcd_renumber.planning.roles import control_plane_of
from etcd_renumber.validation.entries import format_list, location_of

# The runbook reissues the serving certificate, and tests etcd with the client certificate.
NEEDED_FLAGS = ("tls-cert-file", "tls-private-key-file", "etcd-servers", "etcd-certfile", "etcd-keyfile", "etcd-cafile")


def check_roles(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems of the control plane as a whole, and of each entry of `control_plane`."""
    mapping = cluster.mapping
    yield from _check_api_servers_are_found(cluster)
    names = [host.name.lower() for host in mapping.nodes]
    for number, node in enumerate(mapping.control_plane):
        facts = cluster.facts[node.name]
        where = location_of(mapping, f"control_plane.{number}.name")
        if names.count(node.name.lower()) > 1:
            hint = "keep one entry: under `members` if the host runs etcd, and otherwise under `control_plane`"
            yield Problem(f"{node.name} is listed twice", *where, hint, code="host-listed-twice")
        elif facts.etcd:
            hint = f"list it under `members` instead, with the name {facts.etcd.name}"
            yield Problem(f"{node.name} runs etcd", *where, hint, code="control-plane-is-member")
        elif facts.about and facts.about.node_name not in ("", node.name):
            fact = f"the facts of {node.name} show another Node name: {facts.about.node_name}"
            hint = "use the Node's name in the mapping, or correct `ssh:` if the facts came from the wrong host"
            yield Problem(fact, *where, hint, code="control-plane-name-mismatch")
        elif missing := [f"--{flag}" for flag in NEEDED_FLAGS if not api_flags(facts).get(flag)]:
            fact = f"{node.name} has no kube-apiserver with {format_list(missing)}"
            hint = "these flags are required. If the host runs no kube-apiserver, list it under `workers`"
            yield Problem(fact, *where, hint, code="apiserver-flag-missing")
        else:
            yield from _check_etcd_urls(cluster, facts)


def _check_api_servers_are_found(cluster: Cluster) -> Iterator[Problem]:
    mapping = cluster.mapping
    found = control_plane_of(cluster)
    reported = [name for name, facts in cluster.facts.items() if facts.about and facts.about.role == "control-plane"]
    lacking = [name for name in (reported if found else cluster.facts) if name not in found]
    if not lacking:
        return
    fact = f"no static pod runs kube-apiserver on {format_list(lacking)}"
    where = location_of(mapping, "members")
    hint = (
        "if etcd is external, list the control plane nodes under `control_plane`. Then collect the facts again. "
        "kube-apiserver must be the command of a static pod"
    )
    if mapping.recovers:
        yield Problem(fact, *where, hint, code="recovery-with-external-etcd")
    else:
        yield Problem(fact, *where, hint, code="whole-cluster-with-external-etcd")


def _check_etcd_urls(cluster: Cluster, facts: Facts) -> Iterator[Problem]:
    """Report names and load balancers in --etcd-servers. No step can make them follow the members."""
    mapping = cluster.mapping
    known = {address for member in mapping.members for address in (member.old, member.new, *member.earlier)}
    unknown = [server for server in servers_in_flags(api_flags(facts)) if address_of(server) not in known]
    if not unknown or not mapping.moving_members or mapping.recovers_objects:
        return
    fact = f"kube-apiserver on {facts.member} connects to {format_list(unknown)}, which is not the address of a member"
    severity: Severity = "error"
    hint = "write the members' IP addresses into --etcd-servers, one host at a time, then collect the facts again"
    if mapping.recovers:
        severity = "warning"
        hint = "this URL is not changed. If it is a name or a load balancer, point it to the members' new addresses"
    yield Problem(fact, str(facts.folder / "manifests"), "etcd-servers", hint, severity, code="etcd-server-not-member")
