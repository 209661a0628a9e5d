"""Plans the edits of `objects: all`. A reference that cannot be rewritten safely is left to the user, with a reason."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from typing import Literal

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import Mapping, Network
from etcd_renumber.model.reference_rules import BGP_PEER
from etcd_renumber.model.reference_scope import Scope
from etcd_renumber.model.references import Edit, EditPhase, Reference, span_of

# The owner of an object with a controller, as the search prints it.
CONTROLLER = "a controller"
# In place of the field, for a Service that does not request its address.
NOT_PINNED = "-"


def new_value_of(reference: Reference, scope: Scope, mapping: Mapping) -> str:
    """Return what should replace this address or range, in the same form, or "" if that is not known."""
    span = reference.span
    _, slash, prefix = reference.address.partition("/")
    network = scope.network_around(span)
    if span.is_single and span.first in scope.moves:
        first = last = scope.moves.get(span.first)
    elif network and reference.rule.rewrite in ("pool", "assigned", "pin"):
        first, last = _same_host_part(span.first, network), _same_host_part(span.last, network)
    else:
        return next((str(entry.new) for entry in mapping.networks if span_of(str(entry.old)) == span), "")
    if first is None or last is None:
        return ""
    return f"{first}-{last}" if "-" in reference.address else f"{first}{slash}{prefix}"


def _same_host_part(address: Address, network: Network) -> Address | None:
    host_part = int(address) - int(network.old.network_address)
    return network.new[host_part] if host_part < network.new.num_addresses else None


class Rewriter:
    """Decides which references in API objects are rewritten, and how."""

    def __init__(self, mapping: Mapping, scope: Scope, candidates: Sequence[Reference]) -> None:
        self._mapping = mapping
        self._scope = scope
        self._by_object: defaultdict[str, list[Reference]] = defaultdict(list)
        for candidate in candidates:
            self._by_object[candidate.id].append(candidate)
        self._pools = [candidate for candidate in candidates if candidate.rule.rewrite == "pool"]
        self._uses_bgp = any(entry.rule == BGP_PEER and "metallb" in entry.resource for entry in candidates)
        self._edits: list[Edit] = []
        self._outcomes: dict[Reference, Reference] = {}

    def plan(self, references: Sequence[Reference]) -> tuple[Edit, ...]:
        """Return the edits for these references, in the order in which they run within each phase."""
        for reference in references:
            if reference.rule.rewrite == "pool" and reference.treatment != "information":
                self._plan_pool(reference, references)
            elif reference.treatment == "manual" and reference.rule.rewrite in ("entry", "endpoint", "dns", "plugin"):
                self._plan_field(reference)
        return tuple(dict.fromkeys(self._edits))

    def outcome_of(self, reference: Reference) -> Reference:
        """Return the reference with the treatment that `plan` has given it."""
        return self._outcomes.get(reference, reference)

    def _plan_field(self, reference: Reference) -> None:
        if reason := self._general_obstacle(reference) or self._field_obstacle(reference):
            self._outcomes[reference] = replace(reference, reason=reason)
        elif reference.rule.rewrite == "entry":
            self._add_edit("widen-objects", "add", reference)
            # Other machines may stay in the old subnet, so a policy keeps that entry.
            if reference.span.is_single and reference.span.first not in self._scope.kept:
                self._add_edit("narrow-objects", "remove", reference)
        else:
            self._add_edit("switch-objects", "replace", reference)

    def _plan_pool(self, pool: Reference, references: Sequence[Reference]) -> None:
        """Plan a range of MetalLB together with its Services, which MetalLB would otherwise renumber at random."""
        users = [
            reference
            for reference in references
            if reference.rule.rewrite in ("assigned", "pin") and reference.span.first in pool.span
        ]
        if pool.treatment == "accepted":
            self._outcomes |= {user: replace(user, treatment="accepted") for user in users}
            return
        if reason := self._general_obstacle(pool) or self._pool_obstacle(pool, users):
            self._outcomes[pool] = replace(pool, reason=reason)
            return

        self._add_edit("widen-objects", "add", pool)
        pins = {user.id: user for user in users if user.rule.rewrite == "pin"}
        for service in users:
            if service.rule.rewrite == "assigned" and service.treatment == "manual":
                pin = pins.get(service.id)
                self._add_edit("narrow-objects", "assign", service, pin.field if pin else NOT_PINNED)
                if pin:
                    self._outcomes[pin] = replace(pin, treatment="rewritten")
        if any(user.treatment == "accepted" for user in users):
            self._outcomes[pool] = replace(pool, treatment="accepted", reason="It gets the new range in addition.")
        else:
            self._add_edit("narrow-objects", "remove", pool)

    def _add_edit(
        self,
        phase: EditPhase,
        action: Literal["add", "remove", "replace", "assign"],
        reference: Reference,
        field: str = "",
    ) -> None:
        place = (reference.resource, reference.name, field or reference.list_field)
        self._edits.append(Edit(phase, action, reference.rule_name, *place, reference.address, reference.new))
        self._outcomes[reference] = replace(reference, treatment="rewritten")

    def _general_obstacle(self, reference: Reference) -> str:
        if self._mapping.objects != "all":
            return "The mapping does not have objects: all."
        if not reference.new:
            return "The mapping has no new value for it."
        if "?" in reference.name + reference.field:
            return "Its name or its field has unusual characters."
        return ""

    def _field_obstacle(self, reference: Reference) -> str:
        others = self._by_object[reference.id]
        exceptions = reference.field.removesuffix("/cidr") + "/except/"
        if any(other.field.startswith(exceptions) for other in others):
            return "The ipBlock has exceptions."
        new_span = span_of(reference.new)
        if not all(new in new_span for new in self._scope.moves_out_of(reference.span)):
            return "The nodes of this subnet move to several subnets."
        # A rollback could not tell the two apart.
        same_list = (other.span for other in others if other.list_field == reference.list_field)
        afterwards = (self._scope.moves.get(span.first, span.first) for span in same_list if span != reference.span)
        if reference.rule.rewrite != "entry" and new_span.first in afterwards:
            return "The field would have the new address twice."
        return ""

    def _pool_obstacle(self, pool: Reference, users: Sequence[Reference]) -> str:
        if self._uses_bgp:
            return "MetalLB has BGP peers, so the pool may be able to stay."
        new_span = span_of(pool.new)
        taken = [new for old, new in self._scope.moves.items() if old not in pool.span]
        taken += [network.gateway for network in self._mapping.networks if network.gateway]
        if conflict := next((address for address in taken if address in new_span), None):
            return f"The range with the same host parts would contain {conflict}, which is in use."
        for other in self._pools:
            overlaps = other.span.first in new_span or new_span.first in other.span
            if overlaps and (other.id, other.address) != (pool.id, pool.new):
                return f"The range with the same host parts overlaps {other.address}."
        for user in users:
            if not user.new or span_of(user.new).first not in new_span:
                return f"The new address of {user.place} would be outside the new range."
            if user.rule.rewrite == "pin" and user.owner == CONTROLLER:
                return f"A controller sets the address of {user.place}."
            rewrites = [entry.rule.rewrite for entry in self._by_object[user.id]]
            if rewrites.count("assigned") > 1 and "pin" not in rewrites:
                return f"{user.place} has two addresses, and does not request them in an annotation."
        return ""
