"""Checks a move of the whole cluster. This module checks the mapping's keys, and runs the modules next to it."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.methods import METHODS
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import RECOVER, format_list, location_of
from etcd_renumber.validation.roles import check_roles
from etcd_renumber.validation.whole_cluster.addons import check_addons
from etcd_renumber.validation.whole_cluster.api_address import check_api_address
from etcd_renumber.validation.whole_cluster.config_files import check_config_files
from etcd_renumber.validation.whole_cluster.cutover import check_cutover
from etcd_renumber.validation.whole_cluster.external_etcd import (
    check_etcd_clients,
    check_etcd_hosts,
    check_etcd_overrides,
)
from etcd_renumber.validation.whole_cluster.host_network import check_host_networks
from etcd_renumber.validation.whole_cluster.name_servers import check_name_servers
from etcd_renumber.validation.whole_cluster.nodes import check_nodes
from etcd_renumber.validation.whole_cluster.references import check_references
from etcd_renumber.validation.whole_cluster.survey import survey_of


def check_whole_cluster_keys(mapping: Mapping) -> Iterator[Problem]:
    """Yield the problems that need no facts."""
    if not mapping.moves_cluster:
        yield from _check_keys_without_effect(mapping)
        return
    yield from _check_unsupported_keys(mapping)
    without_address = [(number, worker.name) for number, worker in enumerate(mapping.workers) if not worker.old]
    if without_address:
        yield Problem(
            f"these workers have no address in the mapping: {format_list(name for _, name in without_address)}",
            *location_of(mapping, f"workers.{without_address[0][0]}"),
            "a move of the whole cluster needs the address of every node. Write `old:`, and `new:` or `stays: true`",
            code="worker-without-address",
        )
    if mapping.host_network == "auto" and mapping.address_command:
        yield Problem(
            "both `host_network: auto` and `address_command` would change the addresses of the hosts",
            *location_of(mapping, "address_command"),
            "remove `address_command`, or set `host_network: manual` to keep using it",
            code="auto-with-address-command",
        )


def check_whole_cluster(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems that the facts show. Nothing is checked if the mapping has unsupported keys."""
    mapping = cluster.mapping
    if not mapping.moves_cluster or any(_check_unsupported_keys(mapping)):
        return
    if problems := list(check_roles(cluster)):
        yield from problems
        return
    survey = survey_of(cluster)
    for check in (
        check_nodes,
        check_cutover if mapping.cuts_over else check_etcd_clients,
        check_etcd_overrides,
        check_etcd_hosts,
        check_host_networks,
        check_api_address,
        check_config_files,
        check_addons,
        check_references,
    ):
        yield from check(survey)
    yield from check_name_servers(survey)


def _check_keys_without_effect(mapping: Mapping) -> Iterator[Problem]:
    for key, is_used in (("objects", mapping.objects == "all"), ("allow_references", mapping.allow_references)):
        if is_used:
            yield Problem(
                "only the members move, so references in the applications' objects are only listed",
                *location_of(mapping, key),
                "to have them checked and rewritten, move the whole cluster: `collect --to` writes such a mapping",
                "warning",
                code="references-only-listed",
            )


def _check_unsupported_keys(mapping: Mapping) -> Iterator[Problem]:
    keys = _keys_in_use(mapping)
    if not METHODS[mapping.method].needs_quorum:
        yield Problem(
            f"{keys} cannot be used with `method: {mapping.method}`",
            *location_of(mapping, "method"),
            f"if the addresses have already changed, use {RECOVER}, which also repairs workers and the API's address. "
            "If the old addresses still work, use `method: rolling`. To move only the members, remove these keys",
            code="whole-cluster-with-other-method",
        )
    if mapping.apiservers is not None:
        yield Problem(
            f"{keys} cannot be used with `apiservers`, whose hosts keep their addresses",
            *location_of(mapping, "apiservers"),
            "list these hosts under `control_plane` instead, with `old:` and `new:`, and collect the facts again",
            code="whole-cluster-with-external-etcd",
        )


def _keys_in_use(mapping: Mapping) -> str:
    """Return the keys that make this a move of the whole cluster."""
    keys = {
        "`networks`": mapping.networks,
        "`control_plane`": mapping.control_plane,
        "`api_address`": mapping.api_address,
        "`host_network: auto`": mapping.host_network == "auto",
        "addresses of workers": any(worker.old for worker in mapping.workers),
    }
    return " and ".join(key for key, is_used in keys.items() if is_used)
