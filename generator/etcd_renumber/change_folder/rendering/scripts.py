"""runbook.sh and check.sh of a host: templates/plain/ with one block of values."""

from __future__ import annotations

import shlex

from etcd_renumber.change_folder.rendering.environment import environment, inlined
from etcd_renumber.change_folder.rendering.reached import reached
from etcd_renumber.model.change import Change, Line, Member
from etcd_renumber.model.hashes import sha256
from etcd_renumber.planning.method import asked_for
from etcd_renumber.planning.plan import ca_fingerprint
from etcd_renumber.planning.ranges import ranges_left
from etcd_renumber.planning.shape import shape_of

Value = str | list[str]
MANIFESTS = "/etc/kubernetes/manifests"
CHECK_PARTS = ("plain/ask.sh", "plain/check.sh", "plain/places.sh")
# The lines of the block: what two hosts differ in, then what all have.
LINES = (
    ("HOST", "OLD", "NEW", "SNAPSHOT"), ("ORDER",), ("REVIEWED",),
    ("CLUSTER", "CHANGE", "DIGEST"), ("MEMBERS",), ("ETCD_CA",), ("RANGES",),
    ("OLD_STAYS", "ENDPOINT", "TOOLS", "UNIT", "WAL_DIR"),
    ("PATHS",), ("PEER",), ("CLIENT",), ("CALLED",), ("WORKERS",), ("APISERVERS",),
    ("PKI", "DATA", "PEER_PORT", "CLIENT_PORT", "API_PORT", "FAMILY", "LOCAL", "ACCEPT_LOSS", "BUMP"),
)  # fmt: skip


LOOPBACK = {4: "127.0.0.1", 6: "[::1]"}


def values_of_host(change: Change, member: Member) -> dict[str, Value]:
    """Name to value. Lists are lines that people read."""
    mapping, facts = change.cluster.mapping, change.cluster.facts[member.name]
    shape = shape_of(facts)
    lines = [line for line in change.order if line.host == member.name]
    more: dict[str, Value] = {
        "OLD_STAYS": "yes" if member.old_stays else "no",
        "ENDPOINT": next((f"{m.old} {m.new}" for m in mapping.members if m.name == mapping.endpoint), ""),
        "TOOLS": mapping.tools or "",
        "UNIT": facts.etcd.unit.name if facts.etcd and facts.etcd.unit else "",
        "WAL_DIR": shape.wal,
        "PATHS": [" ".join((s.certificate, s.key, s.ca, s.ca_key)) for s in shape.signed],
        "CALLED": [" ".join(map(str, (a.name, a.address, *a.calls_from))) for a in mapping.apiservers or ()],
    }
    asked = asked_for(change.cluster, member)
    of_restore = {"ACCEPT_LOSS": "yes" if mapping.accept_loss else "no", "BUMP": str(mapping.bump_revision)}
    return {
        "HOST": member.name,
        "OLD": str(member.old),
        "NEW": str(member.new),
        "SNAPSHOT": "yes" if takes_snapshot(change, member.name) else "no",
        "ORDER": " ".join(f"{line.line}:{_what(line)}" for line in lines),
        "REVIEWED": [
            f"{sha256(m.old)}  {m.path or f'{MANIFESTS}/{m.file}'}" for m in reversed(change.manifests[member.name])
        ],
        "CLUSTER": mapping.cluster,
        "CHANGE": mapping.change,
        "DIGEST": change.digest,
        "MEMBERS": [f"{m.name} {m.old} {m.new}" for m in mapping.members],
        "RANGES": ranges_left(change.cluster),
        "ETCD_CA": ca_fingerprint(change.cluster),
        **({} if {"paths", "apiservers"} <= asked else {"PKI": shape.pki}),
        "DATA": shape.data,
        "PEER_PORT": str(shape.peer_port),
        "CLIENT_PORT": str(shape.client_port),
        "API_PORT": str(shape.api_port),
        "FAMILY": str(member.old.version),
        **({} if "own_address" in asked else {"LOCAL": f"https://{LOOPBACK[member.old.version]}:{shape.client_port}"}),
        **{name: value for name, value in more.items() if name.lower() in asked},
        **({"PEER": [*shape.peer], "CLIENT": [*shape.client]} if "paths" in asked else {}),
        **({} if change.method.same_cluster else of_restore),
    }


def takes_snapshot(change: Change, host: str) -> bool:
    """Whether `prepare` takes one there: on the first host that moves, or on each."""
    mapping = change.cluster.mapping
    moving = [m.name for m in mapping.members if not m.stays]
    asked = {"each": moving, "one": moving[:1]}.get(mapping.snapshots, [])
    return "snapshots" in change.method.keys and host in asked


def _what(line: Line) -> str:
    return line.phase or line.action


def scripts(change: Change, member: Member, values: dict[str, Value]) -> dict[str, str]:
    """Both scripts of a host, with the values of values_of_host."""
    asked = asked_for(change.cluster, member)
    words: dict[str, object] = {
        "cluster": change.cluster.mapping.cluster,
        "change": change.cluster.mapping.change,
        "digest": change.digest,
        "asked": asked,
        "tls": "CLIENT" if "paths" in asked else "PEER",
    }
    parts = reached(inlined(change.method.parts, asked), tuple(phase.name for phase in change.method.phases))
    read = {
        name: value
        for name, value in values.items()
        if name not in ("API_PORT", "RANGES") or any(name in part for part in parts)
    }
    return {
        name: environment().get_template(f"plain/{name}.j2").render(**words, values=block(its), parts=texts)
        for name, its, texts in (("runbook.sh", read, parts), ("check.sh", values, inlined(CHECK_PARTS, asked)))
    }


def block(values: dict[str, Value]) -> str:
    """Short values share a line; a list has one for each of its own."""
    lines = []
    for names in LINES:
        found = {name: values[name] for name in names if name in values}
        words = [f"{name}={shlex.quote(value)}" for name, value in found.items() if isinstance(value, str)]
        lines += [f"readonly {' '.join(words)}"] if words else []
        for name, value in found.items():
            if not isinstance(value, str):
                lines += [f"readonly -a {name}=(", *(f"  {shlex.quote(v)}" for v in value), ")"]
    return "\n".join(lines)
