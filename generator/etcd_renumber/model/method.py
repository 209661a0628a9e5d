"""Methods, and the phases and address changes of which they consist."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Literal, get_args

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.topology import Condition, Topology, always, never

MemberHosts = Literal[
    "all members",
    "moving members",
    "members that gain an address",
    "members that lose an address",
    "first member",
]
# A server runs etcd, kube-apiserver or both.
ServerHosts = Literal["all servers", "moving servers", "servers with new certificates", "first control plane node"]
ApiServerHosts = Literal["api servers", "first api server"]
# A node is a server or a worker.
NodeHosts = Literal[
    "all nodes",
    "Kubernetes nodes",
    "nodes that switch",
    "nodes that gain an address",
    "nodes that lose an address",
    "nodes with a new gateway",
    "nodes with a new name server",
    "nodes with a load balancer or VIP",
    "nodes whose VRRP source moves",
]
Hosts = MemberHosts | ServerHosts | ApiServerHosts | NodeHosts | Literal["workers"]


def folders_of(hosts: Hosts) -> tuple[str, ...]:
    """Return the parts of the change folder whose runbooks can have a phase for these hosts."""
    if hosts in get_args(NodeHosts):
        return ("hosts", "workers")
    if hosts in get_args(ApiServerHosts):
        return ("apiservers",)
    return ("workers",) if hosts == "workers" else ("hosts",)


@dataclass(frozen=True)
class Phase:
    """What `bash runbook.sh apply NAME` does on one host. Everything about a phase but its bash is declared here.

    The texts may contain the fields that `render/step_text.py` fills in, such as `{new}`.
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
    # RUNBOOK.md has a section "Manual step NAME", to which the table of steps links.
    has_instructions: bool = False
    arguments: str = ""
    # If true, the preflight of a member that has this phase checks kubectl.
    needs_kubectl: bool = False
    # If this phase starts a rollback timer: the phase that stops the timer, over a new connection.
    confirmed_by: str = ""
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
class InBatches:
    """Steps that run on one batch of nodes before the next: first on the servers, then on the workers.

    `disruptive` steps restart something or can cut a node off. They take one server at a time, and fewer workers.
    """

    steps: tuple[Step, ...]
    disruptive: bool = False
    workers_first: Condition = never


@dataclass(frozen=True)
class Stage:
    """A heading in a method's order, for the entries up to the next one. RUNBOOK.md and run.sh use the same stages."""

    name: str  # run.sh accepts it after --from and --to
    title: str
    state: str  # what is true of the cluster if any step of the stage fails
    question: str = ""  # without --yes, run.sh asks this before the stage begins


@dataclass(frozen=True)
class Method:
    """A way to give the members new addresses.

    Each entry of `order` runs on all of its hosts before the next entry begins. The steps of a tuple run on one member
    before they run on the next. The first entry is a stage.
    """

    name: str
    order: tuple[Stage | Step | tuple[Step, ...] | InBatches, ...]
    describe_availability: Callable[[int], str]  # what `plan` prints about availability, for a number of members
    health_checked_phases: tuple[
        str, ...
    ]  # the phases that check the health of every other member before their first change
    last_change: str = ""  # the phase whose `verify` must pass before an old address is removed
    keys: tuple[str, ...] = ()  # the keys of the mapping that not every method has
    keeps_quorum: bool = False  # etcd accepts writes while members move
    same_cluster: bool = True  # the cluster ID and the member IDs stay
    allows_both_addresses: bool = True  # a host may have its old and its new address at the same time
    begins_down: bool = False  # the addresses have already changed, and etcd has no leader
    recovers: bool = False  # every node already has its new address, and no step makes an old one work
    page: str = "rolling"  # its part of RUNBOOK.md, in templates/pages/runbook/

    @property
    def needs_quorum(self) -> bool:
        """Whether the cluster must have a leader when the change begins."""
        return self.keeps_quorum and not self.begins_down

    def steps(self, topology: Topology) -> Iterator[Step]:
        """Yield the phases and actions that this topology needs, in order. One may appear twice."""
        return (step for step in self.all_steps() if step.when(topology))

    def all_steps(self) -> Iterator[Step]:
        """Yield the phases and actions of every topology, in order."""
        for entry in self.order:
            if isinstance(entry, InBatches):
                yield from entry.steps
            elif not isinstance(entry, Stage):
                yield from entry if isinstance(entry, tuple) else (entry,)
