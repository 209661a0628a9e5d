"""The values of one member for the command patterns of its phases."""

from __future__ import annotations

from etcd_renumber.methods.command import Values, matches
from etcd_renumber.model.change import Change, Member
from etcd_renumber.planning.shape import shape_of
from etcd_renumber.planning.topology import topology_of


def values_of(change: Change, member: Member) -> Values:
    """Return the text for each `{name}` in a pattern. `at_old` and `at_new` have brackets if they are IPv6 addresses."""
    mapping, facts = change.cluster.mapping, change.cluster.facts[member.name]
    shape = shape_of(facts)
    at_old, at_new = (f"[{address}]" if address.version == 6 else str(address) for address in (member.old, member.new))
    certificate, key, ca = shape.peer if shape.is_kubeadms else shape.client
    return {
        "host": member.name,
        "old": str(member.old),
        "new": str(member.new),
        "at_old": at_old,
        "at_new": at_new,
        "peer_port": str(shape.peer_port),
        "data": shape.data,
        "aside": f"{shape.data}/.etcd-renumber-{change.digest}",
        "tools": mapping.tools or "/proc",
        "unit": facts.etcd.unit.name if facts.etcd and facts.etcd.unit else "",
        "cert": certificate,
        "key": key,
        "ca": ca,
        "state": change.state_directory,
    }


def is_allowed(change: Change, member: Member, verb: str, phase_name: str, line: str, *, completed: bool) -> bool:
    """Return whether a phase, or its undo, may run this command. `completed`: that run exited with status 0."""
    phase = change.phase_named(member.name, phase_name)
    if phase is None:
        return False
    topology, values = topology_of(change.cluster, member), values_of(change, member)
    commands = [
        command for command in (phase.undo_commands if verb == "undo" else phase.commands) if command.when(topology)
    ]
    directions = [values]
    if verb == "undo" and phase.undo_swaps_addresses:
        # An undo that was abandoned puts back the routes of its move.
        restores_route = not completed and line.startswith("ip route ")
        directions = [_swapped(values), values] if restores_route else [_swapped(values)]
    return any(matches(command, direction, line) for command in commands for direction in directions)


def _swapped(values: Values) -> Values:
    return {
        **values,
        "old": values["new"],
        "new": values["old"],
        "at_old": values["at_new"],
        "at_new": values["at_old"],
    }
