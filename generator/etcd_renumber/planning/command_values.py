"""The values of one host for the command patterns of its phases."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change
from etcd_renumber.model.command_pattern import Command, Values, matches
from etcd_renumber.model.mapping import Member, Worker
from etcd_renumber.model.method import Phase
from etcd_renumber.model.nodes import Node
from etcd_renumber.model.topology import Topology
from etcd_renumber.planning.rewrites import NOT_PINNED

Host = Member | Worker
# A host whose state directory is mounted with noexec keeps its copies of etcd's tools here.
INSTALLED_TOOLS = "/usr/local/libexec/etcd-renumber"


@dataclass(frozen=True)
class HostRules:
    """What the phases of one host may run."""

    phases: dict[str, Phase]
    topology: Topology
    values: Values
    is_server: bool

    def applicable(self, commands: Iterable[Command]) -> list[Command]:
        """Return those of the commands that this host may run."""
        return [
            command
            for command in commands
            if command.when(self.topology) and (self.is_server or not command.servers_only)
        ]

    def allows(self, verb: str, phase_name: str, line: str, *, completed: bool) -> bool:
        """Return whether a phase, or its undo, may run this command. `completed`: that run exited with status 0."""
        phase = self.phases.get(phase_name)
        if phase is None:
            return False
        commands = self.applicable(phase.undo_commands if verb == "undo" else phase.commands)
        directions = [self.values]
        if verb == "undo" and phase.undo_swaps_addresses:
            # An undo that was abandoned puts back the routes of its move.
            restores_route = not completed and line.startswith("ip route ")
            directions = [_swapped(self.values), self.values] if restores_route else [_swapped(self.values)]
        return any(matches(command, direction, line) for command in commands for direction in directions)


def audited_hosts(change: Change) -> list[Host]:
    """Return the hosts whose phases declare their commands."""
    mapping = change.cluster.mapping
    return [*mapping.servers, *(mapping.workers if mapping.moves_cluster else ())]


def rules_of(change: Change, host: Host) -> HostRules:
    """Return what the phases of this host may run."""
    topology = change.server_plans[host.name].topology if isinstance(host, Member) else change.topology
    phases = {phase.name: phase for phase in change.phases_of(host.name)}
    return HostRules(phases, topology, values_of(change, host), isinstance(host, Member))


def is_allowed(change: Change, host: Host, verb: str, phase_name: str, line: str, *, completed: bool) -> bool:
    """Return whether a phase of this host, or its undo, may run this command."""
    return rules_of(change, host).allows(verb, phase_name, line, completed=completed)


def values_of(change: Change, host: Host) -> Values:
    """Return the text for each `{name}` in a pattern. Names with `at_` have brackets around IPv6 addresses."""
    node = change.cluster.nodes.get(host.name)
    return {
        "host": host.name,
        "state": change.state_directory,
        **(_member_values(change, host) if isinstance(host, Member) else {}),
        **(_node_values(change, node) if node else {}),
        **(_recovery_values(change, host) if change.cluster.mapping.repairs else {}),
    }


def _member_values(change: Change, member: Member) -> Values:
    facts = change.cluster.facts[member.name]
    layout = change.server_plans[member.name].layout
    certificate, key, ca = layout.peer_tls if layout.has_kubeadm_paths else layout.client_tls
    return {
        **_address_values(member.old, member.new),
        "peer_port": str(layout.peer_port),
        "data": layout.data_dir,
        "wal": layout.wal_dir or frozenset(),
        "aside": f"{layout.data_dir}/.etcd-renumber-{change.digest}",
        "tool_copies": frozenset([change.state_directory, f"{INSTALLED_TOOLS}/{change.digest}"]),
        "tools": change.cluster.mapping.tools or "/proc",
        "unit": facts.etcd.unit.name if facts.etcd and facts.etcd.unit else "",
        "cert": certificate,
        "key": key,
        "ca": ca,
    }


def _node_values(change: Change, node: Node) -> Values:
    """Return the values that exist only in a move of the whole cluster. As in the runbook, "-" stands for none."""
    mapping = change.cluster.mapping
    api = mapping.api_address
    # A kubeconfig can name a member, the API's own address, or a load balancer on the node itself.
    servers = [
        (server.old, server.new) for server in (*mapping.servers, api, node) if server and server.old != server.new
    ]
    departing = [other.old for other in change.cluster.nodes.values() if other.loses_address]
    if api:
        departing.append(api.old)
    return {
        **_address_values(node.old, node.new),
        "node": node.node_name,
        "old_cidr": f"{node.old}/{node.old_link.prefix if node.old_link else node.old.max_prefixlen}",
        "new_cidr": f"{node.new}/{node.new_link.prefix if node.new_link else node.new.max_prefixlen}",
        "old_interface": node.old_link.interface if node.old_link else "-",
        "new_interface": node.new_link.interface if node.new_link else "-",
        "old_gateway": str(node.old_gateway or "-"),
        "new_gateway": str(node.new_gateway or "-"),
        "old_api": str(api.old) if api else "-",
        "new_api": str(api.new) if api else "-",
        "at_old_server": frozenset(_url_host(old) for old, _ in servers),
        "at_new_server": frozenset(_url_host(new) for _, new in servers),
        "at_departing": frozenset(map(_url_host, departing)),
        "config": frozenset(["/etc/hosts", *(file.path for file in node.files)]),
        "object_patch": frozenset(map("\t".join, _object_patches(change))),
    }


def _object_patches(change: Change) -> Iterator[tuple[str, ...]]:
    """Yield the arguments of each patch that the reviewed edits and their rollback can make."""
    for edit in change.cluster.references.edits:
        field = edit.field
        actions = ["add", "remove"] if edit.action in ("add", "remove") else ["replace"]
        if field == NOT_PINNED:
            field, actions = "/spec/loadBalancerIP", ["set", "unset"]
        for action in actions:
            yield action, edit.resource, edit.name, field, edit.old, edit.new
            yield action, edit.resource, edit.name, field, edit.new, edit.old


def _recovery_values(change: Change, host: Host) -> Values:
    mapping = change.cluster.mapping
    former = [address for address in (host.old, *host.earlier) if address]
    members = [member.new for member in mapping.members]
    return {
        "originals": f"{change.state_directory}/config",
        "former": frozenset(map(str, former)),
        "at_former": frozenset(map(_url_host, former)),
        "any_former": frozenset(map(str, mapping.all_moves())),
        "at_departing": frozenset(map(_url_host, mapping.all_moves())),
        "member": frozenset(map(str, members)),
        "at_member": frozenset(map(_url_host, members)),
    }


def _address_values(old: Address, new: Address) -> Values:
    return {"old": str(old), "new": str(new), "at_old": _url_host(old), "at_new": _url_host(new)}


def _url_host(address: Address) -> str:
    return f"[{address}]" if address.version == 6 else str(address)


def _swapped(values: Values) -> Values:
    """Return the values with "old" and "new" exchanged in every name."""
    opposite = {"old": "new", "new": "old"}
    return {re.sub("old|new", lambda word: opposite[word[0]], name): value for name, value in values.items()}
