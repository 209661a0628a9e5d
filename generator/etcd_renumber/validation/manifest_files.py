"""Checks the rewriting of the members' files: its verification, the values that are kept, and secrets.

No message contains the value of a secret.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.etcd import is_etcd
from etcd_renumber.manifests.host_files import rewrite_host_files
from etcd_renumber.manifests.kept_values import EXPLANATIONS, IMAGE, OIDC, describe_positions, kept_values_of
from etcd_renumber.manifests.secrets import PLACEHOLDER, secret_names, secrets_in
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.etcd_config import Etcd
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.problem import Problem, Refused, Severity
from etcd_renumber.validation.entries import RECOVER, path_in_facts

PARTLY_MOVED_HINT = (
    "this is expected if a change is partly complete. Otherwise, check that these facts come from this host. If the "
    f"manifest was edited and etcd has had no leader since then, use {RECOVER}, or set `method: bridge`"
)
PARTLY_MOVED_WITHOUT_QUORUM_HINT = (
    "this is expected if a change is partly complete, or if the manifest was edited while the old address was still "
    "registered in etcd. This method registers the new address. Otherwise, check that these facts come from this host"
)


def check_kept_values(cluster: Cluster) -> Iterator[Problem]:
    """Report each kept value once, at its first position. RUNBOOK.md lists them too.

    It is a warning instead of a note if a program connects to the address in the value.
    """
    for (name, value, code), places in kept_values_of(cluster).items():
        host, file, line = places[0]
        severity: Severity = "warning" if code in (IMAGE, OIDC) else "note"
        place = f"{path_in_facts(cluster.facts[host], file)}:{line}"
        fact = f"{name} {value} is left unchanged in {describe_positions(places)}"
        yield Problem(fact, place, name.lstrip("-"), EXPLANATIONS[code], severity, code=code)


def check_secrets(cluster: Cluster) -> Iterator[Problem]:
    """Yield a problem for each file with a secret. Only a move of the whole cluster masks it."""
    for member in cluster.mapping.servers:
        facts = cluster.facts[member.name]
        for file, text in {**facts.unit_files, **facts.manifests}.items():
            if not secrets_in(text):
                continue
            fact = f"{file} of {member.name} seems to contain a password in {secret_names(text)}"
            place = str(path_in_facts(facts, file))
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
                yield from _check_addresses_in_secrets(cluster, member, file)


def _check_addresses_in_secrets(cluster: Cluster, member: Member, file: str) -> Iterator[Problem]:
    """Report a moving address inside a secret. The runbook copies secrets unchanged, so it would not be replaced."""
    facts = cluster.facts[member.name]
    text = facts.manifests[file]
    moves = {} if member.stays else cluster.mapping.moves()
    for start, end, name in secrets_in(text):
        if any(address in moves for address, _ in addresses_in(text[start:end])):
            line = text.count("\n", 0, start) + 1
            yield Problem(
                f"the value of {name} in {file} of {member.name} is masked, but contains an address that moves",
                f"{path_in_facts(facts, file)}:{line}",
                file,
                "on the host, put the address into a variable or a line of its own, or use a DNS name. Then collect "
                "the facts again",
                code="address-in-masked-value",
            )


def check_rewrite(cluster: Cluster) -> Iterator[Problem]:
    """Rewrite and verify every member's files, and report the members that have already moved."""
    moves = cluster.mapping.moves()
    needs_quorum = METHODS[cluster.mapping.method].needs_quorum
    moved: list[Problem] = []
    is_verified = True
    for member in cluster.mapping.servers:
        facts = cluster.facts[member.name]
        try:
            manifests = rewrite_host_files(facts, member, moves)
        except Refused as refused:
            yield from refused.problems
            is_verified = False
            continue
        if (
            facts.etcd is not None
            and not member.stays
            and not manifests[0].changes
            and _uses_new_address(facts.etcd, member)
        ):
            moved.append(
                Problem(
                    f"{member.name} has already moved: its etcd manifest contains no old address and is rendered "
                    "unchanged",
                    str(path_in_facts(facts, manifests[0].file)),
                    member.name,
                    PARTLY_MOVED_HINT if needs_quorum else PARTLY_MOVED_WITHOUT_QUORUM_HINT,
                    "note",
                    code="member-already-moved",
                )
            )
    moving = [member for member in cluster.mapping.members if not member.stays]
    if is_verified and moving and len(moved) == len(moving):
        yield from _report_all_moved(cluster)
    else:
        yield from moved


def _uses_new_address(etcd: Etcd, member: Member) -> bool:
    """Return whether the member's peer URL has the new address. etcd_urls.py reports a URL with neither address."""
    return any(address == member.new for address, _ in addresses_in(etcd.flags["initial-advertise-peer-urls"]))


def _report_all_moved(cluster: Cluster) -> Iterator[Problem]:
    """Report that no member uses its old address.

    A method that needs no quorum can begin in this state. With any other method, the mapping is wrong.
    """
    mapping = cluster.mapping
    place = mapping.places.get("members", "")
    if not METHODS[mapping.method].needs_quorum:
        fact = "the manifests of all members already use the new addresses"
        hint = (
            "this is expected if they were edited while the old addresses were still registered in etcd. This method "
            "registers the new addresses. If `etcdctl member list` already shows them, check whether `old` and `new` "
            "are swapped in the mapping"
        )
        yield Problem(fact, place, "members", hint, "note", code="all-manifests-already-edited")
        return
    fact = "every member already uses its new address: no etcd manifest contains an old address"
    hint = (
        f"if `etcdctl member list` fails or shows the old addresses, the repair is incomplete: use {RECOVER}, or set "
        "`method: bridge`. Otherwise, either `old` and `new` are swapped in the mapping, or you only need to finish a "
        "change that is already rendered"
    )
    yield Problem(fact, place, "members", hint, code="all-members-already-moved")
