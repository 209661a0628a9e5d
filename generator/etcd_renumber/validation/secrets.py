"""Rules over secrets in the members' manifests. No message contains the value of a secret."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.etcd import is_etcd
from etcd_renumber.manifests.secrets import PLACEHOLDER, secret_names, secrets_in
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Cluster, Member
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.unit import place_of


def secret_rules(cluster: Cluster) -> Iterator[Problem]:
    """Yield a problem for each file with a secret. Only a move of the whole cluster masks it."""
    for member in cluster.mapping.members:
        facts = cluster.facts[member.name]
        for file, text in {**facts.unit_files, **facts.manifests}.items():
            if not secrets_in(text):
                continue
            fact = f"{file} of {member.name} seems to contain a password in {secret_names(text)}"
            place = str(place_of(facts, file))
            if not cluster.mapping.moves_cluster:
                hint = "the change folder contains this file, so do not attach it to a ticket that others can read"
                yield Problem(fact, place, file, hint, "warning", code="password-in-manifest")
            elif file in facts.unit_files or is_etcd(text):
                hint = (
                    "run.sh identifies a host by the checksum of etcd's configuration, so it cannot be masked. Remove "
                    "the password from this file on the host, one member at a time, then collect the facts again"
                )
                yield Problem(fact, place, file, hint, code="password-in-etcd-configuration")
            else:
                hint = f"the change folder has {PLACEHOLDER} instead. The facts still contain it, so do not share them"
                yield Problem(fact, place, file, hint, "note", code="password-masked")
                yield from _hidden_addresses(cluster, member, file)


def _hidden_addresses(cluster: Cluster, member: Member, file: str) -> Iterator[Problem]:
    """The runbook copies a secret unchanged, so an address in it would not move."""
    facts = cluster.facts[member.name]
    text = facts.manifests[file]
    moves = {} if member.stays else cluster.mapping.moves()
    for start, end, name in secrets_in(text):
        if any(address in moves for address, _ in addresses_in(text[start:end])):
            line = text.count("\n", 0, start) + 1
            yield Problem(
                f"the value of {name} in {file} of {member.name} is masked, but contains an address that moves",
                f"{place_of(facts, file)}:{line}",
                file,
                "on the host, put the address into a variable or a line of its own, or use a DNS name. Then collect "
                "the facts again",
                code="address-in-masked-value",
            )
