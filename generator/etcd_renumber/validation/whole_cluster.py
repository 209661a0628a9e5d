"""The rules for a move of the whole cluster: which mappings can make one, and all rules that read its facts."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.methods import METHODS
from etcd_renumber.model.change import Cluster, Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.shape import api_flags
from etcd_renumber.validation.addons import addon_rules
from etcd_renumber.validation.api_address import api_address_rules
from etcd_renumber.validation.config_files import config_file_rules
from etcd_renumber.validation.entries import RECOVER, listed, location
from etcd_renumber.validation.host_network import host_network_rules
from etcd_renumber.validation.nodes import node_rules
from etcd_renumber.validation.survey import survey_of

ETCD_SEPARATELY = "change the addresses of the members without these keys, and move the other hosts manually"


def whole_cluster_key_rules(mapping: Mapping) -> Iterator[Problem]:
    """Yield the problems that need no facts. There are none if only members move."""
    if not mapping.moves_cluster:
        return
    yield from _unsupported_keys(mapping)
    bare = [(number, worker.name) for number, worker in enumerate(mapping.workers) if not worker.old]
    if bare:
        yield Problem(
            f"these workers have no address in the mapping: {listed(name for _, name in bare)}",
            *location(mapping, f"workers.{bare[0][0]}"),
            "a move of the whole cluster needs the address of every node. Write `old:`, and `new:` or `stays: true`",
            code="worker-without-address",
        )
    if mapping.host_network == "auto" and mapping.address_command:
        yield Problem(
            "both `host_network: auto` and `address_command` would change the addresses of the hosts",
            *location(mapping, "address_command"),
            "remove `address_command`, or set `host_network: manual` to keep using it",
            code="auto-with-address-command",
        )


def whole_cluster_rules(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems that the facts show. A mapping that cannot move a whole cluster at all needs no details."""
    mapping = cluster.mapping
    if not mapping.moves_cluster or any(_unsupported_keys(mapping)):
        return
    if external := [name for name, facts in cluster.facts.items() if not api_flags(facts)]:
        yield Problem(
            f"{_keys_in_use(mapping)} cannot be used with external etcd: no kube-apiserver runs on {listed(external)}",
            *location(mapping, "members"),
            ETCD_SEPARATELY,
            code="whole-cluster-with-external-etcd",
        )
        return
    survey = survey_of(cluster)
    for rules in (node_rules, host_network_rules, api_address_rules, config_file_rules, addon_rules):
        yield from rules(survey)


def _unsupported_keys(mapping: Mapping) -> Iterator[Problem]:
    keys = _keys_in_use(mapping)
    if not METHODS[mapping.method].needs_quorum:
        yield Problem(
            f"{keys} cannot be used with `method: {mapping.method}`",
            *location(mapping, "method"),
            f"if the addresses have already changed, use {RECOVER}, which also repairs workers and the API's address. "
            "If the old addresses still work, use `method: rolling`. To move only the members, remove these keys",
            code="whole-cluster-with-other-method",
        )
    if mapping.addresses != "both":
        yield Problem(
            f"{keys} cannot be used with `addresses: {mapping.addresses}`",
            *location(mapping, "addresses"),
            "a move of the whole cluster needs both addresses on every node for a while, so use `addresses: both`. If "
            f"a host cannot have both, the cluster will be down: change all hosts at once, then use {RECOVER}",
            code="whole-cluster-with-replace",
        )
    if mapping.apiservers is not None:
        yield Problem(
            f"{keys} cannot be used with `apiservers`, which is for external etcd",
            *location(mapping, "apiservers"),
            ETCD_SEPARATELY,
            code="whole-cluster-with-external-etcd",
        )


def _keys_in_use(mapping: Mapping) -> str:
    """Return the keys that make this a move of the whole cluster."""
    keys = {
        "`networks`": mapping.networks,
        "`api_address`": mapping.api_address,
        "`host_network: auto`": mapping.host_network == "auto",
        "addresses of workers": any(worker.old for worker in mapping.workers),
    }
    return " and ".join(key for key, is_used in keys.items() if is_used)
