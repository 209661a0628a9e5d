"""Checks that each URL under `checks` will be requested, and can still answer after the change."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.application_checks import application_checks, kept_addresses
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.problem import Problem


def check_application_checks(mapping: Mapping) -> Iterator[Problem]:
    """Yield an error if no step would run the checks, and a warning for each address that is left behind."""
    if mapping.checks and not mapping.moves_cluster:
        fact = "`checks` has no effect if only the etcd members move"
        hint = "remove the key, or move the whole cluster"
        yield Problem(fact, mapping.places.get("checks", ""), "checks", hint, code="checks-without-verdict")

    for number, check in enumerate(application_checks(mapping)):
        host = check.after.host
        if isinstance(host, str) or check.before != check.after or host in kept_addresses(mapping):
            continue
        if any(host in network.old and host not in network.new for network in mapping.networks):
            key = f"checks.{number}"
            fact = f"{check.after} must still answer after the change, but {host} is in a subnet that the nodes leave"
            hint = "if this address changes too, as that of a LoadBalancer Service may, write its new address"
            yield Problem(fact, mapping.places.get(key, ""), key, hint, "warning", code="check-in-old-subnet")
