"""RUNBOOK.md: one page to sign, and to go by with a pen."""

from __future__ import annotations

import re

from etcd_renumber.change_folder.rendering.contacts import contacts
from etcd_renumber.change_folder.rendering.environment import environment
from etcd_renumber.change_folder.rendering.page_parts import before_next_minor, cells, founders, hashes
from etcd_renumber.change_folder.rendering.scripts import takes_snapshot
from etcd_renumber.manifests.kept import kept_texts, where
from etcd_renumber.methods import beside, commands
from etcd_renumber.methods.command import CAPITALS, Command, Values, shown
from etcd_renumber.methods.quorum import silence, tolerance
from etcd_renumber.methods.rolling import RESTART
from etcd_renumber.methods.words import EXIT_CODES, MEASURED, PLUGIN, SNAPSHOT, TYPED, WORDS
from etcd_renumber.model.change import Change, Line, Member
from etcd_renumber.planning.method import asked_for
from etcd_renumber.planning.shape import shape_of


def page(change: Change, files: dict[str, str]) -> str:
    """The Markdown of one change. `files` are the rendered files of the hosts, for their hashes."""
    mapping = change.cluster.mapping
    size, moving = len(mapping.members), [m for m in mapping.members if not m.stays]
    shown_host = (moving or mapping.members)[0]
    shape = shape_of(change.cluster.facts[shown_host.name])
    values = values_of(change, shown_host)
    on_page = {**values, "state": "STATE"}
    phases = [(p.name, _block(commands.of(p.name, values), on_page)) for p in change.method.phases]
    undo = [
        (p.name, _block(commands.of(p.name, values, "undo"), on_page))
        for p in change.method.phases
        if p.name not in ("move", "leave")
    ]
    words = set(re.findall("[A-Z]+", " ".join(line for _, lines in (*phases, *undo) for line in lines)))
    return (
        environment()
        .get_template(f"pages/{change.method.page}.md.j2")
        .render(
            change=change,
            mapping=mapping,
            moving=moving,
            shown_host=shown_host.name,
            size=size,
            failures=tolerance(size)[1],
            shape=shape,
            asked=values["asked"].split(),
            contacts=cells([*contacts(mapping), *before_next_minor(change)]),
            measured=MEASURED,
            seconds=round(MEASURED.change * len(moving) / 3),
            silence=silence(RESTART, change.cluster.election_timeouts),
            order=cells(_row(change, line) for line in change.order),
            first={
                name: _first(change, name)
                for name in ("reconnect", "add", "leave", "move", "remove", "replace", "release", "cluster", "narrow")
            },
            phases=[(name, lines) for name, lines in phases if lines],
            undo=[(name, lines) for name, lines in undo if lines],
            capitals=cells(
                (f"`{name}`", text.format_map(on_page))
                for name, (text, _) in (CAPITALS | {"STATE": (f"`{values['state']}`", "")}).items()
                if name in {*words, "STATE"}
            ),
            values=values,
            codes=cells(EXIT_CODES),
            founders=founders(change),
            kept=cells(
                (f"`{n} {v}`", where(at), f"{why[0].upper()}{why[1:]}")
                for (n, v, why), at in kept_texts(change.cluster).items()
            ),
            hashes=cells(hashes(change, files)),
        )
    )


def values_of(change: Change, member: Member) -> Values:
    """What the lines of commands.py have of this host."""
    mapping, facts = change.cluster.mapping, change.cluster.facts[member.name]
    shape = shape_of(facts)
    old, new = (f"[{a}]" if a.version == 6 else str(a) for a in (member.old, member.new))
    return {
        "host": member.name,
        "old": str(member.old),
        "new": str(member.new),
        "at_old": old,
        "at_new": new,
        "peer_port": str(shape.peer_port),
        "pki": shape.pki,
        "data": shape.data,
        "aside": f"{shape.data}/.etcd-renumber-{change.digest}",
        "tools": mapping.tools or "/proc",
        "unit": facts.etcd.unit.name if facts.etcd and facts.etcd.unit else "",
        **dict(zip(("cert", "key", "ca"), shape.peer if shape.is_kubeadms else shape.client, strict=True)),
        "asked": " ".join(sorted(asked_for(change.cluster, member))),
        "state": f"/var/lib/etcd-renumber/{mapping.cluster}/{mapping.change}-{change.digest}",
    }


def words(change: Change, line: Line) -> tuple[str, str, str]:
    """What a line of the order does, what one sees, how to go back."""
    name = line.phase or line.action
    if change.cluster.mapping.is_beside(line.host):
        does, seen, back = beside.WORDS[change.script(line.host).name, line.phase]
        return does, seen.format(host=line.host), back
    kinds = (change.method.name, *sorted(change.method.asked))
    known = next((WORDS[f"{kind} {name}"] for kind in kinds if f"{kind} {name}" in WORDS), WORDS[name])
    does, seen, back = (text.format_map(_known(change, line)) for text in known)
    does += PLUGIN * (name == "release" and "apiservers" not in change.method.asked)
    return does + SNAPSHOT * (name == "prepare" and takes_snapshot(change, line.host)), seen, back


def _known(change: Change, line: Line) -> dict[str, object]:
    member = next(m for m in change.cluster.mapping.members if m.name == line.host)
    return {"host": member.name, "old": member.old, "new": member.new}


def _row(change: Change, line: Line) -> list[object]:
    """Number, host, what to type, its words, and room for a pen."""
    typed = line.command or TYPED[line.action].format_map(_known(change, line))
    return [line.line, line.host, f"`{typed}`", *words(change, line), "", ""]


def _first(change: Change, name: str) -> int:
    """The first line of the order that has this phase or action; 0 for none."""
    return next((line.line for line in change.order if name in (line.phase, line.action)), 0)


def _block(known: tuple[Command, ...], values: Values) -> list[str]:
    """The lines of one phase as a shell would have them, each reason above."""
    lines: list[str] = []
    for command in known:
        lines += [f"# {command.why.format_map(values)}"] if command.why else []
        lines.append(shown(command, values))
    return lines
