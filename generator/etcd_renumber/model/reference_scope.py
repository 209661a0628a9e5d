"""What a change leaves, and what that means for an address in some place.

lib/references/judgement.sh makes the same decisions on the hosts. The tests of the rules compare the two.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import Network
from etcd_renumber.model.references import Reference, Span


@dataclass(frozen=True)
class Scope:
    """The addresses and subnets to which nothing should refer after the change."""

    moves: Mapping[Address, Address] = field(default_factory=dict)
    kept: frozenset[Address] = frozenset()  # old addresses that keep working
    left_networks: tuple[Network, ...] = ()  # no node has an address in the old subnet afterwards
    pod_ranges: tuple[str, ...] = ()  # these must not change, even if they contain a node

    def moves_out_of(self, span: Span) -> list[Address]:
        """Return the new addresses of everything that leaves this span."""
        if span.is_single:
            return [self.moves[span.first]] if span.first in self.moves else []
        return [new for old, new in self.moves.items() if old in span and new not in span]

    def network_around(self, span: Span) -> Network | None:
        """Return the network that the nodes leave, if this span lies in it."""
        for network in self.left_networks:
            if span.first in network.old and span.last in network.old:
                return network
        return None

    def concerns(self, candidate: Reference) -> bool:
        """Return whether this address or range is affected by the change."""
        if candidate.address in self.pod_ranges:
            return False
        return bool(self.network_around(candidate.span) or self.moves_out_of(candidate.span))

    def breaks(self, reference: Reference, same_list: Iterable[Reference]) -> bool:
        """Return whether something stops working unless this reference is changed."""
        span = reference.span
        if reference.rule.meaning == "filter":
            # A wider entry around this one has another purpose: it may deny, or have exceptions.
            entries = [entry.span for entry in same_list if span.first not in entry.span]
            return not all(any(new in entry for entry in entries) for new in self.moves_out_of(span))
        if span.is_single and span.first in self.moves:
            return span.first not in self.kept
        return reference.rule.meaning == "announced" and self.network_around(span) is not None
