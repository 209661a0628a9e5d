"""Expands a method's order into the numbered steps of the plan."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from etcd_renumber.methods.method import Action, Method, Phase, Step
from etcd_renumber.methods.phases import addresses, manual
from etcd_renumber.methods.topology import Topology
from etcd_renumber.model.change import Apiserver, Line, Mapping, Member, Worker

Host = Member | Worker | Apiserver
Entry = tuple[Host, Step]


def order_of(mapping: Mapping, method: Method, topology: Topology) -> tuple[Line, ...]:
    """Return every row of RUNBOOK.md."""
    entries: list[Entry] = []
    for item in method.order:
        if isinstance(item, tuple):
            steps = [step for step in item if step.when(topology)]
            entries += _endpoint_last(list(_member_by_member(steps, mapping)), mapping)
        elif item.when(topology):
            entries += [(host, item) for host in _hosts(item, mapping) if not _is_redundant(item, mapping, entries)]
    return tuple(_line(number, host, step) for number, (host, step) in enumerate(entries, start=1))


def _hosts(step: Step, mapping: Mapping) -> Sequence[Host]:
    moving = [member for member in mapping.members if not member.stays]
    api_servers = mapping.apiservers or ()
    hosts: dict[str, Sequence[Host]] = {
        "all members": mapping.members,
        "moving members": moving,
        "members that lose an address": [member for member in moving if not member.old_stays],
        "first member": mapping.members[:1],
        "workers": mapping.workers,
        "api servers": api_servers,
        "first api server": api_servers[:1],
    }
    return hosts[step.hosts]


def _member_by_member(steps: list[Step], mapping: Mapping) -> Iterator[Entry]:
    """Yield these steps for each member that moves. A worker goes with the member to which it connects."""
    for member in mapping.members:
        if member.stays:
            continue
        for step in steps:
            if step.hosts == "workers":
                yield from ((worker, step) for worker in mapping.workers if worker.calls == member.name)
            elif member in _hosts(step, mapping):
                yield member, step


def _is_redundant(step: Step, mapping: Mapping, earlier: list[Entry]) -> bool:
    """Return whether a once-per-cluster phase has already run, and no other member has moved since."""
    if step.hosts != "first member" or any(not member.stays for member in mapping.members[1:]):
        return False
    return (mapping.members[0], step) in earlier


def _endpoint_last(entries: list[Entry], mapping: Mapping) -> list[Entry]:
    """Postpone the removal of the endpoint's old address, which every kubelet uses until its own host has moved."""
    own = [entry for entry in entries if entry[0].name == mapping.endpoint]
    steps = [step for _, step in own]
    if addresses.REMOVE not in steps:
        return entries
    postponed = own[steps.index(manual.CHECK_REFERENCES) :]
    return [entry for entry in entries if entry not in postponed] + postponed


def _line(number: int, host: Host, step: Step) -> Line:
    if isinstance(step, Phase):
        command = f"bash runbook.sh apply {step.name}{step.arguments}"
        text = f"manual step, checked by: {command}" if step.manual else command
        return Line(number, host.name, "phase", phase=step.name, text=text, command=command, manual=step.manual)
    assert isinstance(host, Member) and isinstance(step, Action), "only members change their address"
    return Line(number, host.name, "address", action=step.name, text=step.summary.format(old=host.old, new=host.new))
