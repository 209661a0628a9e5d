"""Decides what the references mean for a cluster whose nodes no longer use a former address."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from etcd_renumber.inputs.facts import HOST_FILE
from etcd_renumber.methods.recover import RECOVER
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.host_layout import MANIFESTS
from etcd_renumber.model.mapping import ApiAddress, ControlPlaneNode, Mapping, Member, Worker
from etcd_renumber.model.mapping_types import REFERENCE_ID
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.reference_rules import BGP_PEER, CEPH_MONITOR, FILE, MOUNT
from etcd_renumber.model.references import NOT_IN_ID, Reference, ReferenceFacts, References
from etcd_renumber.planning.ranges import all_pod_ranges
from etcd_renumber.planning.references import best_api_search, references_of
from etcd_renumber.recovery import references as node_references
from etcd_renumber.recovery.addresses import is_private, is_same_site
from etcd_renumber.recovery.diagnosis import Diagnosis
from etcd_renumber.recovery.history import OPTION, History, api_endpoints, known_history, likely_history
from etcd_renumber.recovery.hosts import RecoverySurvey
from etcd_renumber.validation.address_ranges import check_address_ranges

BROKEN = ("rewritten", "manual")


@dataclass(frozen=True)
class Assessment:
    """The result of one search. Accepted references are only in `accepted`."""

    history: History  # with the likely addresses
    # The input of the change that rewrites objects. It has only the known addresses.
    diagnosis: Diagnosis
    mapping: Mapping
    rewritable: list[Reference]
    manual: list[Reference]
    # Faults that are not entries of the search, and the gaps in the search, by the ID that accepts each.
    faults: dict[str, Problem]
    gaps: dict[str, Problem]
    accepted: list[str]
    # These do not fail a recovery, although they may be broken.
    doubtful: list[Reference]

    @property
    def open_ids(self) -> list[str]:
        """The IDs of everything that must be fixed or accepted."""
        found = (reference.id for reference in (*self.rewritable, *self.manual))
        return list(dict.fromkeys((*found, *self.faults, *self.gaps)))


def assess(
    survey: RecoverySurvey,
    diagnosis: Diagnosis,
    mappings: Collection[Mapping],
    stated: History,
    allowed: Collection[str],
) -> Assessment:
    """Judge a survey with references. `mappings` are those of earlier recoveries, and `allowed` are accepted IDs."""
    hosts = {host.name: host for host in survey.hosts}
    diagnosis = replace(diagnosis, nodes=tuple(replace(node, host=hosts[node.host.name]) for node in diagnosis.nodes))
    known = known_history(survey, diagnosis, mappings, stated)
    likely = likely_history(survey, diagnosis, mappings, known)
    known_diagnosis = _with_history(survey, diagnosis, known)
    cluster = _cluster_of(known_diagnosis, known, allowed)
    likely_cluster = _cluster_of(_with_history(survey, diagnosis, likely), likely, allowed)

    found = {_key(entry): entry for entry in references_of(cluster, known.moves.items()).found}
    guesses = _as_guesses(references_of(likely_cluster, likely.moves.items()), likely)
    reused = list(_with_reused_address(found.values(), likely, survey, allowed))
    for guess in (*guesses, *reused, *_stray_monitors(survey, cluster), *_stray_pools(survey)):
        earlier = found.setdefault(_key(guess), guess)
        if earlier.treatment == "information" != guess.treatment:
            found[_key(guess)] = guess
    references = References(tuple(found.values()))

    faults = dict(_proxy_faults(likely_cluster))
    gaps = dict(_gaps(survey, likely)) if likely != History() else {}
    accepted = [entry.id for entry in references.treated_as("accepted")]
    accepted += [name for name in (*faults, *gaps) if name in allowed]
    return Assessment(
        history=likely,
        diagnosis=known_diagnosis,
        mapping=cluster.mapping,
        rewritable=references.treated_as("rewritten"),
        manual=references.treated_as("manual"),
        faults={name: problem for name, problem in faults.items() if name not in allowed},
        gaps={name: problem for name, problem in gaps.items() if name not in allowed},
        accepted=list(dict.fromkeys(accepted)),
        doubtful=[
            entry
            for entry in references.treated_as("information")
            if entry.rule.meaning != "filter" and entry.id not in allowed
        ],
    )


def _key(reference: Reference) -> tuple[object, ...]:
    return reference.id, reference.field, reference.address, reference.hosts


def _with_history(survey: RecoverySurvey, diagnosis: Diagnosis, history: History) -> Diagnosis:
    """Return the nodes with these former addresses."""
    nodes = []
    for node in diagnosis.nodes:
        former = (old for old, new in history.moves.items() if new == node.address)
        stale = tuple(node_references.Reference(address, "API objects") for address in former)
        nodes.append(replace(node, stale=stale))
    endpoints = api_endpoints(survey)
    api_moves = (ApiAddress(old, new) for old, new in reversed(history.moves.items()) if new in endpoints)
    return Diagnosis(tuple(nodes), next(api_moves, None))


def _cluster_of(diagnosis: Diagnosis, history: History, allowed: Collection[str]) -> Cluster:
    """Return the cluster without writing a folder, which a cluster without references does not need."""
    members, control_plane, workers = [], [], []
    for node in diagnosis.nodes:
        old, *earlier = node.former or [node.address]
        name, stays = node.host.name, not node.former
        if node.host.is_member:
            members.append(Member(name, old, node.address, stays, earlier=tuple(earlier)))
        elif node.host.roles.control_plane:
            control_plane.append(ControlPlaneNode(name, old, node.address, stays, earlier=tuple(earlier)))
        else:
            workers.append(Worker(name, old=old, new=node.address, stays=stays, earlier=tuple(earlier)))
    mapping = Mapping(
        cluster=members[0].name,
        change=RECOVER.name,
        method=RECOVER.name,
        objects="all",
        members=tuple(members),
        control_plane=tuple(control_plane),
        workers=tuple(workers),
        api_address=diagnosis.api_address,
        networks=history.networks,
        allow_references=tuple(filter(REFERENCE_ID.fullmatch, allowed)),
    )
    hosts = [node.host for node in diagnosis.nodes]
    facts = {host.name: host.facts for host in hosts if host.roles.server}
    return Cluster(mapping, facts, workers={host.name: host.about for host in hosts if not host.roles.server})


def _as_guesses(references: References, likely: History) -> Iterator[Reference]:
    """Yield these references as tasks for the user, each with the option that would confirm the guess."""
    for reference in references.found:
        if reference.treatment not in BROKEN:
            yield reference
            continue
        span = reference.span
        addresses = [f"{old}={new}" for old, new in likely.moves.items() if old in span]
        subnets = [f"{network.old}={network.new}" for network in likely.networks if span.first in network.old]
        moves = addresses + subnets if span.is_single else subnets + addresses
        reason = f"No record shows that this has moved. If it has, confirm or correct this guess: {OPTION} {moves[0]}"
        yield replace(reference, treatment="manual", reason=reason)


def _with_reused_address(
    references: Iterable[Reference], history: History, survey: RecoverySurvey, allowed: Collection[str]
) -> Iterator[Reference]:
    """Yield the references to a node's former address that another node has now, as after DHCP."""
    reused = history.moves.keys() & survey.node_addresses
    reason = "Another node has this address now. If that node is the right one, accept the reference."
    for entry in references:
        if (
            entry.rule.can_block
            and entry.rule.meaning == "target"
            and entry.span.is_single
            and entry.span.first in reused
        ):
            yield replace(entry, treatment="accepted" if entry.id in allowed else "manual", reason=reason)


def _api_search(survey: RecoverySurvey) -> ReferenceFacts:
    return best_api_search(host.about.references for host in survey.control_plane)


def _stray_monitors(survey: RecoverySurvey, cluster: Cluster) -> Iterator[Reference]:
    """Yield the addresses of Ceph's monitors on the host network that no node has. They need no other evidence."""
    pods = survey.api.rook_on_host_network or ()
    reached = {host.about.node_name for host in survey.hosts}
    # A node that was not reached may have the address on a second interface.
    if any(pod.node not in reached for pod in pods):
        return
    namespaces = {pod.name.partition("/")[0] for pod in pods}
    for entry in _api_search(survey).candidates:
        if entry.rule != CEPH_MONITOR or entry.name.partition("/")[0] not in namespaces:
            continue
        address = entry.span.first
        is_internal = any(address in network for network in all_pod_ranges(cluster))
        if not is_internal and not any(host.about.interface_of(address) for host in survey.hosts):
            is_accepted = entry.id in cluster.mapping.allow_references
            yield replace(entry, treatment="accepted" if is_accepted else "manual", reason="No node has this address.")


def _stray_pools(survey: RecoverySurvey) -> Iterator[Reference]:
    """Yield MetalLB's layer 2 pools that are in no node's subnet. A router may still deliver their addresses."""
    candidates = _api_search(survey).candidates
    if any(entry.rule == BGP_PEER for entry in candidates):
        return
    subnets = {interface.network for host in survey.hosts for interface, _ in host.about.interfaces}
    for entry in candidates:
        if entry.rule.rewrite == "pool" and not any(entry.span.first in subnet for subnet in subnets):
            yield entry


def _proxy_faults(cluster: Cluster) -> Iterator[tuple[str, Problem]]:
    """Yield an ID and an error for each no_proxy of the control plane that lacks a node."""
    for problem in check_address_ranges(cluster):
        if problem.severity == "error":
            yield NOT_IN_ID.sub("_", f"{FILE}:{MANIFESTS}/{Path(problem.place).name}"), replace(problem, place="")


def _gaps(survey: RecoverySurvey, history: History) -> Iterator[tuple[str, Problem]]:
    """Yield an ID and an error for each part of the search that has no result."""
    api = _api_search(survey)
    unread = [(resource, reason) for resource, reason in api.unread if resource not in (FILE, MOUNT)]
    if not api.searched:
        unread.append(("objects", "no control plane node has searched the API"))
    for host in survey.hosts:
        search = host.about.references
        unread += [(kind, f"{host.name}: {reason}") for kind, reason in search.unread if kind in (FILE, MOUNT)]
        if "files" not in search.searched:
            unread.append((FILE, f"{host.name} has not searched its files"))
    # collect.sh reports a public address only if it is near one in the host's other facts.
    if public := [old for old in history.moves if not is_private(old)]:
        in_facts = {
            address for address, _ in addresses_in(survey.control_plane[0].files[HOST_FILE].decode(errors="replace"))
        }
        for old in public:
            if not any(is_same_site(old, address) for address in in_facts):
                unread.append((str(old), "the search omits a public network of which the nodes have no trace"))
    for subject, reason in unread:
        message = f"the search for references is incomplete: {subject}: {reason}"
        problem = Problem(message, hint="fix the cause, or search there yourself", code="references-not-checked")
        yield NOT_IN_ID.sub("_", f"search:{subject}"), problem
