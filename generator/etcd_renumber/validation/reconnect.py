"""Rules for reconnect.sh, which makes the old addresses of a cluster work over the new ones."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import url_of
from etcd_renumber.model.change import Cluster, Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.phases.reconnect import RECONNECT
from etcd_renumber.validation.entries import RECOVER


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
                hint="give this host another address first. An old address cannot be redirected while another host "
                "has it",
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


def peer_certificate_rules(cluster: Cluster) -> Iterator[Problem]:
    """Report a peer certificate that lacks the registered address, to which peers and health checks connect."""
    if RECONNECT not in METHODS[cluster.mapping.method].order:
        return
    # A host on which etcd is down has no member list.
    lists = [facts.about.members for facts in cluster.facts.values() if facts.about]
    registered = {name: url_of(url).address for members in lists for name, url in members}
    for member in cluster.mapping.members:
        facts = cluster.facts[member.name]
        if not facts.about or not facts.etcd:
            continue
        known = registered.get(member.name)
        address = known or member.old
        for path, addresses in facts.about.certificates:
            # The path of a file in etcd's container begins with /proc/PID/root.
            if path.endswith(facts.etcd.peer_cert_file) and address not in addresses:
                fact = f"{path} on {member.name} lacks {address}, "
                fact += "under which the member is registered" if known else "which is probably still registered"
                hint = (
                    f"use {RECOVER}, which accepts such a certificate. With this method, no health check can pass "
                    "until the certificate contains the registered address"
                )
                yield Problem(
                    fact,
                    str(facts.folder / "host.txt"),
                    member.name,
                    hint,
                    "error" if known else "warning",
                    code="peer-certificate-lacks-address",
                )
