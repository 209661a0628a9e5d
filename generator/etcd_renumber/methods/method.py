"""Methods, and the phases and address changes of which they consist."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from etcd_renumber.methods.command import Command
from etcd_renumber.methods.topology import Condition, Topology, always

Hosts = Literal[
    "all members",
    "moving members",
    "members that lose an address",
    "first member",
    "workers",
    "api servers",
    "first api server",
]


@dataclass(frozen=True)
class Phase:
    """What `bash runbook.sh apply NAME` does on one host. Everything about a phase but its bash is declared here.

    The texts may contain the fields that `change_folder/rendering/step_text.py` fills in, such as `{new}`.
    """

    name: str
    template: str  # the file below templates/runbook/ with the bash function, and that of the undo
    hosts: Hosts
    description: str  # for RUNBOOK.md, and for the comment in runbook.sh
    rollback: str = "Nothing to undo."
    commands: tuple[Command, ...] = ()  # what `report` allows
    undo_commands: tuple[Command, ...] = ()
    undo_swaps_addresses: bool = False  # in undo_commands, {old} and {new} have changed places
    manual: bool = False  # the operator does the work, and the phase only checks it
    arguments: str = ""
    when: Condition = always


@dataclass(frozen=True)
class Action:
    """A change of a host's addresses, made by the operator or by the mapping's `address_command`."""

    name: Literal["add", "remove", "replace"]
    hosts: Hosts
    summary: str  # for `plan` and change.json
    command: str
    description: str
    rollback: str
    when: Condition = always


Step = Phase | Action


@dataclass(frozen=True)
class Method:
    """A way to give the members new addresses.

    Each entry of `order` runs on all of its hosts before the next entry begins. The steps of a tuple run on one member
    before they run on the next.
    """

    name: str
    order: tuple[Step | tuple[Step, ...], ...]
    meaning: Callable[[int], str]  # what `plan` prints about availability, for a number of members
    gated: tuple[str, ...]  # the phases that check the health of every other member before their first change
    last_change: str = ""  # the phase whose `verify` must pass before an old address is removed
    keys: Mapping[str, Any] = field(default_factory=dict)  # mapping keys that only this method has, with their defaults
    keeps_quorum: bool = False  # etcd accepts writes while members move
    same_cluster: bool = True  # the cluster ID and the member IDs stay
    has_both: bool = True  # a host may have its old and its new address at the same time
    begins_down: bool = False  # the addresses have already changed, and etcd has no leader
    page: str = "rolling"  # its part of RUNBOOK.md, in templates/pages/runbook/

    @property
    def needs_quorum(self) -> bool:
        """Whether the cluster must have a leader when the change begins."""
        return self.keeps_quorum and not self.begins_down

    def steps(self, topology: Topology) -> Iterator[Step]:
        """Yield the phases and actions that this topology needs, in order. One may appear twice."""
        for entry in self.order:
            for step in entry if isinstance(entry, tuple) else (entry,):
                if step.when(topology):
                    yield step
