"""The queries of a survey that have failed. Their results are unknown, and never count as good or as empty."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.endpoint_drivers import ENDPOINT_KINDS
from etcd_renumber.model.problem import Problem, Severity
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost

# Without these, it is unknown which cluster a host belongs to, or which addresses it has.
IDENTITY_QUERIES = ("cluster-ca", "addresses")
# These can hide an old address on which the cluster depends.
REFERENCE_QUERIES = (
    "earlier-changes",
    "kubeconfigs",
    "certificates",
    "reconnect",
    "configuration",
    "hosts",
    *ENDPOINT_KINDS,
)
# These have a second source, or can fail permanently on a healthy host, such as a name in an unused kubeconfig.
SECONDARY_QUERIES = ("processes", "routes", "server-name", "line")


def find_failed_queries(survey: RecoverySurvey) -> Iterator[Problem]:
    """Yield a problem for each failed query that matters to a recovery. An API that is down is not among them."""
    for query in unanswered_cluster_queries(survey):
        yield cluster_query_error(survey, query)
    for host in survey.hosts:
        for query, reason in host.about.not_checked:
            if query in REFERENCE_QUERIES:
                yield _not_checked(query, reason, host.place)
            elif query in SECONDARY_QUERIES:
                yield _not_checked(query, reason, host.place, "warning")


def find_failed_identity_queries(host: SurveyedHost) -> list[Problem]:
    """Return an error for each failed query without which this host cannot be diagnosed."""
    failed = host.about.not_checked
    return [_not_checked(query, reason, host.place) for query, reason in failed if query in IDENTITY_QUERIES]


def unanswered_cluster_queries(survey: RecoverySurvey) -> list[str]:
    """Return the queries about the whole cluster for which no member has a result."""
    api = survey.api
    if api.nodes is None:
        return [] if survey.registered else ["stored-members"]
    results = {
        "members": next((member.about.members for member in survey.members if member.about.members), None),
        "leases": api.connected_nodes,
        "daemonsets": api.daemon_sets,
        "kube-proxy": api.kube_proxy,
        "kubeadm-config": api.control_plane_endpoint,
        "cluster-info": api.cluster_info_server,
    }
    return [query for query, result in results.items() if result is None]


def cluster_query_error(survey: RecoverySurvey, query: str) -> Problem:
    """Return the error for one of those queries, with the first reason that a member has reported."""
    for member in survey.servers:
        if reason := dict(member.about.not_checked).get(query):
            return _not_checked(query, reason, member.place)
    return _not_checked(query, "no control plane node has a result", "")


def _not_checked(query: str, reason: str, place: str, severity: Severity = "error") -> Problem:
    hint = "fix the cause, then run this command again"
    if query == "stored-members":
        hint = "etcd's members are unknown. Name every control plane node with --host"
    return Problem(f"the query `{query}` has failed: {reason}", place, hint=hint, severity=severity, code="not-checked")
