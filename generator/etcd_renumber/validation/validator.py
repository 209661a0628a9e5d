"""The entry point of validation. It runs all checks, and returns every problem at once."""

from __future__ import annotations

from etcd_renumber.methods import METHODS
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.reconnect import check_reconnect
from etcd_renumber.validation.address_ranges import check_address_ranges
from etcd_renumber.validation.addresses import check_address_basics, check_address_typos, check_addresses
from etcd_renumber.validation.apiservers import check_apiservers
from etcd_renumber.validation.application_checks import check_application_checks
from etcd_renumber.validation.certificates import check_etcd_ca, check_peer_certificates
from etcd_renumber.validation.change_methods import check_availability, check_restore
from etcd_renumber.validation.endpoint_programs import check_endpoint_programs
from etcd_renumber.validation.etcd import check_etcd
from etcd_renumber.validation.hosts import check_hosts
from etcd_renumber.validation.kubelet_targets import check_endpoint, check_workers
from etcd_renumber.validation.manifest_files import check_kept_values, check_rewrite, check_secrets
from etcd_renumber.validation.pod_ranges import check_pod_ranges
from etcd_renumber.validation.pods import check_pods
from etcd_renumber.validation.recovery import check_earlier_addresses, check_recovery_facts, check_recovery_keys
from etcd_renumber.validation.subnets import check_subnets
from etcd_renumber.validation.whole_cluster import check_whole_cluster, check_whole_cluster_keys
from etcd_renumber.validation.whole_cluster.api_address import check_member_is_not_api_address

SEVERITY_ORDER = {"error": 0, "warning": 1, "note": 2}


def validate_cluster(cluster: Cluster) -> list[Problem]:
    """Return all problems of a mapping and its facts: errors first, then warnings, then notes."""
    problems = _check_recovery(cluster) if cluster.mapping.recovers else _check_change(cluster)
    return sorted(dict.fromkeys(problems), key=lambda problem: SEVERITY_ORDER[problem.severity])


def validate_mapping(cluster: Cluster) -> list[Problem]:
    """Return the problems that can be found even if the facts are missing."""
    mapping = cluster.mapping
    if mapping.recovers:
        return [
            *check_recovery_keys(mapping),
            *check_earlier_addresses(mapping),
            *check_address_basics(mapping),
            *check_workers(cluster),
        ]
    return [
        *check_earlier_addresses(mapping),
        *check_whole_cluster_keys(mapping),
        *check_addresses(cluster),
        *check_address_typos(mapping),
        *check_subnets(cluster),
        *check_application_checks(mapping),
        *check_workers(cluster),
    ]


def _check_change(cluster: Cluster) -> list[Problem]:
    """Run the checks for every method except `recover`."""
    # Every other check would only report the consequences of this mistake.
    if problems := list(check_member_is_not_api_address(cluster)):
        return problems
    problems = [
        *validate_mapping(cluster),
        *check_apiservers(cluster),
        *check_endpoint(cluster),
        *check_etcd(cluster),
        *check_pods(cluster),
        *check_address_ranges(cluster),
        *check_pod_ranges(cluster),
        *check_kept_values(cluster),
        *check_hosts(cluster),
        *check_peer_certificates(cluster),
        *check_whole_cluster(cluster),
        *check_endpoint_programs(cluster),
        *check_etcd_ca(cluster),
    ]
    method = METHODS[cluster.mapping.method]
    if method.begins_down and cluster.mapping.moves():
        problems += check_reconnect(cluster.mapping)
    if not method.same_cluster:
        problems += check_restore(cluster)
    return [*problems, *check_availability(cluster), *check_rewrite(cluster)]


def _check_recovery(cluster: Cluster) -> list[Problem]:
    """Run the checks for a recovery. It needs none that compare a running cluster with its future addresses."""
    if cluster.mapping.recovers_objects:
        return [*validate_mapping(cluster), *check_secrets(cluster), *check_recovery_facts(cluster)]
    return [
        *validate_mapping(cluster),
        *check_etcd(cluster),
        *check_secrets(cluster),
        *check_kept_values(cluster),
        *check_recovery_facts(cluster),
        *check_endpoint_programs(cluster),
        *check_etcd_ca(cluster),
        *(problem for problem in check_rewrite(cluster) if problem.severity == "error"),
    ]
