"""Plans reconnect.sh, which makes the old addresses of a cluster work over the new ones."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.etcd import is_etcd
from etcd_renumber.model.change import Cluster, ReconnectPlan
from etcd_renumber.model.host_layout import MANIFESTS
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.problem import Problem, Refused

DEFAULT_CLIENT_PORT = 2379
DEFAULT_PEER_PORT = 2380
DEFAULT_SERVICES = ("etcd",)
DEFAULT_FILES = (f"{MANIFESTS}/etcd.yaml",)


def plan_reconnect(
    mapping: Mapping, client_port: int = DEFAULT_CLIENT_PORT, peer_port: int = DEFAULT_PEER_PORT
) -> ReconnectPlan:
    """Plan the script without facts, for an etcd in the usual places. Raise Refused if the script cannot work."""
    if problems := list(check_reconnect(mapping)):
        raise Refused(*problems)
    return ReconnectPlan(mapping, client_port, peer_port, DEFAULT_SERVICES, DEFAULT_FILES)


def reconnect_plan_of(cluster: Cluster) -> ReconnectPlan | None:
    """Return the plan for the script in a change folder, or None if the script cannot work."""
    mapping = cluster.mapping
    etcd = cluster.facts[mapping.members[0].name].etcd
    if etcd is None or mapping.recovers_objects or any(check_reconnect(mapping)):
        return None
    services: set[str] = set()
    files: set[str] = set()
    for facts in cluster.facts.values():
        if facts.etcd and facts.etcd.unit:
            services.add(facts.etcd.unit.name.removesuffix(".service"))
            files.update(facts.etcd.unit.paths.values())
        else:
            files.update(f"{MANIFESTS}/{name}" for name, text in facts.manifests.items() if is_etcd(text))
    return ReconnectPlan(
        mapping,
        etcd.client_port,
        etcd.peer_port,
        services=tuple(sorted(services)) or DEFAULT_SERVICES,
        files=tuple(sorted(files)) or DEFAULT_FILES,
    )


def check_reconnect(mapping: Mapping) -> Iterator[Problem]:
    """Yield each problem that would keep the script from working, in the order of the mapping."""
    members = mapping.members
    owners = {member.old: member.name for member in members}
    for index, member in enumerate(members):
        place = mapping.places.get(f"members.{index}.new", "")
        if member.old.version != member.new.version or member.old.version != members[0].old.version:
            fact = (
                f"IPv4 and IPv6 cannot be mixed: {member.name} moves from {member.old} to {member.new}, and the first "
                f"member has {members[0].old}"
            )
            hint = "give every host a new address of the same family as the old addresses"
            yield Problem(fact, place, hint=hint, code="reconnect-mixed-families")
        if owners.get(member.new, member.name) != member.name:
            fact = f"the new address {member.new} of {member.name} is the old address of {owners[member.new]}"
            hint = "give this host another address first. An old address cannot be redirected while another host has it"
            yield Problem(fact, place, hint=hint, code="reconnect-address-reused")
        for key in ("old", "new"):
            address = getattr(member, key)
            duplicate = next((other for other in members[:index] if getattr(other, key) == address), None)
            if duplicate:
                fact = f"{duplicate.name} and {member.name} have the same {key} address, {address}"
                key_place = mapping.places.get(f"members.{index}.{key}", "")
                yield Problem(fact, key_place, hint="correct one of them", code="reconnect-duplicate-address")
    if not mapping.moving_members:
        hint = "write `new:` for each host whose address has changed"
        yield Problem("no member has a new address", hint=hint, code="nothing-to-change")
