"""Selects the references that a change affects, and decides what happens to each."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from ipaddress import ip_address

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.reference_rules import FILE, KUBEADM_CONFIGMAP, MOUNT
from etcd_renumber.model.reference_scope import Scope
from etcd_renumber.model.references import Edit, Reference, ReferenceFacts, References
from etcd_renumber.planning.nodes import cluster_facts_of, host_facts_of
from etcd_renumber.planning.ranges import all_pod_ranges
from etcd_renumber.planning.rewrites import Rewriter, new_value_of


def references_of(cluster: Cluster, other_moves: Collection[tuple[Address, Address]] = ()) -> References:
    """Return the references in the facts, with the edits that the mapping allows.

    `other_moves` are old and new addresses that are not in the mapping. References to them are never rewritten.
    """
    mapping = cluster.mapping
    facts = {name: about.references for name, about in host_facts_of(cluster).items()}
    api = best_api_search(facts.values())
    objects = [candidate for candidate in api.candidates if candidate.is_object and candidate.rule != KUBEADM_CONFIGMAP]

    scope = scope_of(cluster, ())
    rewriter = Rewriter(mapping, scope, objects)
    edits = rewriter.plan(list(_judge(objects, scope, mapping)))
    # The Services that get a new address leave further old addresses behind.
    scope = scope_of(cluster, edits)
    scope = replace(scope, moves={**dict(other_moves), **scope.moves})
    found = [rewriter.outcome_of(reference) for reference in _judge(objects, scope, mapping)]
    volume_names = {reference.name for reference in found if reference.rule_name == "volume"}
    volumes = tuple(volume for volume in cluster_facts_of(cluster).volumes or () if volume.name in volume_names)
    return References((*found, *_on_hosts(facts, scope, mapping)), edits, tuple(_unchecked(api, facts)), volumes)


def best_api_search(searches: Iterable[ReferenceFacts]) -> ReferenceFacts:
    """Return the most complete search of the API. Every control plane node has searched the same objects."""
    api_searches = (search for search in searches if "objects" in search.searched)
    return min(api_searches, key=lambda search: len(search.unread), default=ReferenceFacts())


def scope_of(cluster: Cluster, edits: Iterable[Edit]) -> Scope:
    """Return what the cluster leaves in this change."""
    mapping = cluster.mapping
    kept = frozenset(host.old for host in mapping.nodes if host.old and host.old_stays)
    present = {host.new for host in mapping.nodes if host.new}
    if mapping.api_address:
        present.add(mapping.api_address.new)
    moves = {ip_address(edit.old): ip_address(edit.new) for edit in edits if edit.action == "assign"}
    moves |= mapping.name_server_moves() | mapping.all_moves()
    in_use = present | kept
    return Scope(
        moves=moves,
        # After DHCP, a node may have the former address of another. Nothing shows which of them a reference means.
        kept=kept | (present & moves.keys()),
        left_networks=tuple(
            network for network in mapping.networks if not any(address in network.old for address in in_use)
        ),
        pod_ranges=tuple(sorted(map(str, all_pod_ranges(cluster)))),
    )


def _judge(candidates: Iterable[Reference], scope: Scope, mapping: Mapping) -> Iterator[Reference]:
    """Yield the candidates that the change affects, with their treatment if nothing were rewritten."""
    lists: defaultdict[tuple[str, str, str], list[Reference]] = defaultdict(list)
    for candidate in candidates:
        lists[candidate.id, candidate.rule_name, candidate.list_field].append(candidate)
    for entries in lists.values():
        for entry in filter(scope.concerns, entries):
            reference = replace(entry, new=new_value_of(entry, scope, mapping))
            if not reference.rule.can_block or not scope.breaks(reference, entries):
                yield reference
            elif reference.id in mapping.allow_references:
                yield replace(reference, treatment="accepted")
            else:
                yield replace(reference, treatment="manual")


def _on_hosts(facts: dict[str, ReferenceFacts], scope: Scope, mapping: Mapping) -> Iterator[Reference]:
    """Yield each reference in a file or a mount once, with the hosts that have it."""
    hosts: defaultdict[Reference, list[str]] = defaultdict(list)
    for name, search in facts.items():
        candidates = (candidate for candidate in search.candidates if not candidate.is_object)
        for reference in _judge(candidates, scope, mapping):
            hosts[reference].append(name)
    return (replace(reference, hosts=tuple(names)) for reference, names in hosts.items())


def _unchecked(api: ReferenceFacts, facts: dict[str, ReferenceFacts]) -> Iterator[str]:
    if not api.searched:
        yield "API objects: the facts contain no search"
    yield from (f"{resource}: {reason}" for resource, reason in api.unread if resource not in (FILE, MOUNT))
    if without_search := [name for name, search in facts.items() if "files" not in search.searched]:
        others = f" and {len(without_search) - 1} more hosts" if without_search[1:] else ""
        yield f"files on {without_search[0]}{others}: the facts contain no search"
    for name, search in facts.items():
        yield from (f"{kind}s on {name}: {reason}" for kind, reason in search.unread if kind in (FILE, MOUNT))
