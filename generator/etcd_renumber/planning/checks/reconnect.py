"""Whether the old addresses of a cluster can work again over the new ones: names and addresses alone say so."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.change import Mapping, Problem


def reconnect_rules(mapping: Mapping) -> Iterator[Problem]:
    """What speaks against it, in the order of the mapping."""
    members = mapping.members
    olds = {m.old: m.name for m in members}
    for n, m in enumerate(members):
        place = mapping.places.get(f"members.{n}.new", "")
        if m.old.version != m.new.version or m.old.version != members[0].old.version:
            fact = (
                f"IPv4 and IPv6 cannot be mixed: {m.name} moves from {m.old} to {m.new}, and the first member has "
                f"{members[0].old}"
            )
            yield Problem(
                fact,
                place,
                hint="give every host a new address of the same family as the old addresses",
                code="reconnect-mixed-families",
            )
        if olds.get(m.new, m.name) != m.name:
            fact = f"the new address {m.new} of {m.name} is the old address of {olds[m.new]}"
            yield Problem(
                fact,
                place,
                hint="give this host another address first: two hosts cannot use the same address",
                code="reconnect-address-reused",
            )
        for key in ("old", "new"):
            twin = next((other for other in members[:n] if getattr(other, key) == getattr(m, key)), None)
            if twin:
                fact = f"{twin.name} and {m.name} have the same {key} address, {getattr(m, key)}"
                yield Problem(
                    fact,
                    mapping.places.get(f"members.{n}.{key}", ""),
                    hint="correct one of them",
                    code="reconnect-duplicate-address",
                )
    if not mapping.moves():
        yield Problem(
            "no member has a new address",
            hint="write `new:` for each host whose address has changed",
            code="nothing-to-change",
        )
