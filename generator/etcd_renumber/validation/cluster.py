"""The rules over the whole cluster, all problems at once. Each rule is a function that yields what it finds."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.renumber import manifests_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Cluster, Member
from etcd_renumber.model.checksums import fingerprint
from etcd_renumber.model.etcd_on_host import Etcd
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.validation.address_typos import typo_rules
from etcd_renumber.validation.addresses import address_rules, basic_address_rules
from etcd_renumber.validation.api_address import members_with_the_api_address
from etcd_renumber.validation.apiservers import apiserver_rules
from etcd_renumber.validation.availability import availability_rules
from etcd_renumber.validation.endpoint import endpoint_rules
from etcd_renumber.validation.entries import RECOVER
from etcd_renumber.validation.etcd import etcd_rules
from etcd_renumber.validation.hosts import host_rules
from etcd_renumber.validation.identities import identity_rules
from etcd_renumber.validation.networks import network_rules
from etcd_renumber.validation.pods import pod_rules
from etcd_renumber.validation.reconnect import peer_certificate_rules, reconnect_rules
from etcd_renumber.validation.recovery import earlier_address_rules, recovery_key_rules, recovery_rules
from etcd_renumber.validation.restore import restore_rules
from etcd_renumber.validation.secrets import secret_rules
from etcd_renumber.validation.subnets import subnet_rules
from etcd_renumber.validation.unit import place_of
from etcd_renumber.validation.whole_cluster import whole_cluster_key_rules, whole_cluster_rules
from etcd_renumber.validation.workers import worker_rules

HALF_DONE = {
    True: (
        "this is expected if a change is partly complete. Otherwise, check that these facts come from this host. If the "
        f"manifest was edited and etcd has had no leader since then, use {RECOVER}, or set `method: bridge`"
    ),
    False: (
        "this is expected if a change is partly complete, or if the manifest was edited while the old address was still "
        "registered in etcd. This method registers the new address. Otherwise, check that these facts come from this host"
    ),
}
RANK = {"error": 0, "warning": 1, "note": 2}


def check(cluster: Cluster) -> list[Problem]:
    """Everything that is wrong, errors first, then warnings, then notes; each in the order of the mapping."""
    if cluster.mapping.recovers:
        return _check_recovery(cluster)
    # Every other rule would only report what follows from this mistake.
    if mistaken := list(members_with_the_api_address(cluster)):
        return mistaken
    found = [
        *check_mapping(cluster),
        *apiserver_rules(cluster),
        *endpoint_rules(cluster),
        *etcd_rules(cluster),
        *pod_rules(cluster),
        *network_rules(cluster),
        *identity_rules(cluster),
        *host_rules(cluster),
        *peer_certificate_rules(cluster),
        *whole_cluster_rules(cluster),
        *_authorities(cluster),
    ]
    if METHODS[cluster.mapping.method].begins_down and cluster.mapping.moves():
        found += reconnect_rules(cluster.mapping)
    if not METHODS[cluster.mapping.method].same_cluster:
        found += restore_rules(cluster)
    found += [*availability_rules(cluster), *_proof(cluster)]
    return sorted(dict.fromkeys(found), key=lambda p: RANK[p.severity])


def _check_recovery(cluster: Cluster) -> list[Problem]:
    """The other rules compare a running cluster with its future addresses, which a recovery has no use for."""
    found = [
        *check_mapping(cluster),
        *etcd_rules(cluster),
        *secret_rules(cluster),
        *identity_rules(cluster),
        *recovery_rules(cluster),
        *_authorities(cluster),
        *(problem for problem in _proof(cluster) if problem.severity == "error"),
    ]
    return sorted(dict.fromkeys(found), key=lambda p: RANK[p.severity])


def check_mapping(cluster: Cluster) -> list[Problem]:
    """Return the problems that can be found even if the facts are missing."""
    if cluster.mapping.recovers:
        rules = (recovery_key_rules, earlier_address_rules, basic_address_rules)
        return [*(problem for rule in rules for problem in rule(cluster.mapping)), *worker_rules(cluster)]
    return [
        *earlier_address_rules(cluster.mapping),
        *whole_cluster_key_rules(cluster.mapping),
        *address_rules(cluster),
        *typo_rules(cluster.mapping),
        *subnet_rules(cluster),
        *worker_rules(cluster),
    ]


def _authorities(cluster: Cluster) -> Iterator[Problem]:
    """etcd's public CA is what tells two clusters with a master1 apart."""
    seen: dict[str, str] = {}
    missing = []
    for member in cluster.mapping.members:
        facts = cluster.facts[member.name]
        place = str(facts.folder / "pki/etcd/ca.crt")
        if facts.ca_pem is None:
            missing.append(member.name)
            continue
        print_of = fingerprint(facts.ca_pem)
        if not print_of:
            yield Problem(
                "this file contains no certificate",
                place,
                member.name,
                "copy /etc/kubernetes/pki/etcd/ca.crt again",
                code="ca-file-invalid",
            )
            continue
        seen.setdefault(print_of, member.name)
        if len(seen) > 1:
            first = next(iter(seen.values()))
            yield Problem(
                f"the etcd CA of {member.name} differs from the CA of {first}",
                place,
                member.name,
                "check that all facts come from the same cluster: its members share one CA",
                code="etcd-ca-differs",
            )
            seen.pop(print_of)
    if missing and not seen:
        yield Problem(
            "the facts contain no etcd CA certificate, so the runbook cannot distinguish this cluster from "
            "another with the same member names",
            str(cluster.mapping.facts / missing[0] / "pki/etcd/ca.crt"),
            "ca.crt",
            "copy /etc/kubernetes/pki/etcd/ca.crt from one of the hosts to this path",
            "warning",
            code="etcd-ca-missing",
        )


def _proof(cluster: Cluster) -> Iterator[Problem]:
    """Every manifest with the addresses exchanged, proved; and which ones moved before."""
    moves = cluster.mapping.moves()
    moved: list[Problem] = []
    is_begun = True
    for member in cluster.mapping.members:
        facts = cluster.facts[member.name]
        try:
            manifests = manifests_of(facts, member, moves)
        except Refused as refused:
            yield from refused.problems
            is_begun = False
            continue
        if facts.etcd is not None and not member.stays and not manifests[0].changes and _is_on(facts.etcd, member):
            moved.append(
                Problem(
                    f"{member.name} has already moved: its etcd manifest contains no old address and is rendered "
                    "unchanged",
                    str(place_of(facts, manifests[0].file)),
                    member.name,
                    HALF_DONE[METHODS[cluster.mapping.method].needs_quorum],
                    "note",
                    code="member-already-moved",
                )
            )
    going = [m for m in cluster.mapping.members if not m.stays]
    if is_begun and going and len(moved) == len(going):
        yield from _all_have_moved(cluster)
    else:
        yield from moved


def _is_on(etcd: Etcd, member: Member) -> bool:
    """Whether its peer URL is on the new address; one on neither is said elsewhere."""
    return any(address == member.new for address, _ in addresses_in(etcd.flags["initial-advertise-peer-urls"]))


def _all_have_moved(cluster: Cluster) -> Iterator[Problem]:
    """Nobody is on an old address. Where the quorum is gone it is what a bridge begins with, else the mapping is wrong."""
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
