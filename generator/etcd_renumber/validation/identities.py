"""What stays in the manifests although it holds an address that moves: said here, and in RUNBOOK.md."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.identities import EXPLANATIONS, IMAGE, OIDC
from etcd_renumber.manifests.kept import kept_values, where
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.problem import Problem, Severity
from etcd_renumber.validation.unit import place_of


def identity_rules(cluster: Cluster) -> Iterator[Problem]:
    """One for each text, at the first place of it. What somebody calls at that address is more than a note."""
    for (name, value, code), places in kept_values(cluster).items():
        host, file, line = places[0]
        severity: Severity = "warning" if code in (IMAGE, OIDC) else "note"
        place = f"{place_of(cluster.facts[host], file)}:{line}"
        fact = f"{name} {value} is left unchanged in {where(places)}"
        yield Problem(fact, place, name.lstrip("-"), EXPLANATIONS[code], severity, code=code)
