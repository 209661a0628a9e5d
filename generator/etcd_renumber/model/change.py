"""The words of the tool as frozen values: what a user gave, what the hosts said, what will be done.

Nothing here reads, prints or decides. Addresses are ipaddress objects everywhere; text only at the edges.
"""

from __future__ import annotations

from collections.abc import Mapping as Dict
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from etcd_renumber.model.about_host import AboutHost, Link
from etcd_renumber.model.etcd_on_host import Address as Address
from etcd_renumber.model.etcd_on_host import Etcd
from etcd_renumber.model.mapping import ApiAddress as ApiAddress
from etcd_renumber.model.mapping import Apiserver as Apiserver
from etcd_renumber.model.mapping import Mapping as Mapping
from etcd_renumber.model.mapping import Member as Member
from etcd_renumber.model.mapping import Network as Network
from etcd_renumber.model.mapping import Worker as Worker
from etcd_renumber.model.method import Action, Method, Phase, folders_of
from etcd_renumber.model.nodes import Addons, Node
from etcd_renumber.model.topology import Topology


@dataclass(frozen=True, eq=False)  # known by identity, so that what follows from it can be kept
class Facts:
    """What was read from one host before: manifests by name, etcd's public CA where given, and the files of etcd's unit."""

    member: str
    folder: Path
    manifests: Dict[str, str]
    ca_pem: str | None = None
    etcd: Etcd | None = None
    unit_files: Dict[str, str] = field(default_factory=dict)
    about: AboutHost | None = None


@dataclass(frozen=True)
class HostNetwork:
    """The links of a member's two addresses, if known. `connects_directly`: its kubeconfigs use no name or load balancer."""

    old_link: Link | None = None
    new_link: Link | None = None
    connects_directly: bool = False
    servers: tuple[str, ...] = ()  # the URLs in its kubeconfigs
    has_new_address: bool = False  # the host had it before the change


@dataclass(frozen=True)
class Cluster:
    """The mapping with the facts of its hosts, by member name. A host without facts is missing from `facts`.

    `apiservers` are the manifests of kube-apiserver on the hosts of that name.
    `workers` are the facts of the workers. Only a move of the whole cluster has them, and `nodes` and `addons`.
    `ca_fingerprint`, `networks`, `nodes` and `addons` are given if the cluster was read from a change.json. Otherwise
    `plan` derives them.
    """

    mapping: Mapping
    facts: Dict[str, Facts]
    ca_fingerprint: str = ""
    apiservers: Dict[str, str] = field(default_factory=dict)
    networks: Dict[str, HostNetwork] = field(default_factory=dict)
    workers: Dict[str, AboutHost] = field(default_factory=dict)
    nodes: Dict[str, Node] = field(default_factory=dict)
    addons: Addons = field(default_factory=Addons)

    def network(self, member: str) -> HostNetwork:
        """Return what is known about this member's network."""
        return self.networks.get(member, HostNetwork())

    @property
    def election_timeouts(self) -> list[str]:
        """Milliseconds as text, of every member whose etcd has the flag."""
        every = (facts.etcd.flags.get("election-timeout", "") for facts in self.facts.values() if facts.etcd)
        return [timeout for timeout in every if timeout]


@dataclass(frozen=True)
class Manifest:
    """One manifest of one host before and after. `old` equals `new` where it holds no address that moves. `path`: where the
    host has it, for a file of etcd's unit; empty for one of kubelet's folder."""

    file: str
    old: str
    new: str
    path: str = ""

    @property
    def changes(self) -> bool:
        """True when the new bytes are other bytes."""
        return self.old != self.new


@dataclass(frozen=True)
class ApiManifests:
    """kube-apiserver.yaml of a host that has no member: as it is, with old and new addresses of etcd, with the new ones alone."""

    old: str
    widened: str
    switched: str


@dataclass(frozen=True)
class Line:
    """One numbered step of RUNBOOK.md: a `phase` that runs on `host`, or an `action` on its addresses."""

    line: int
    host: str
    kind: Literal["phase", "address"]
    phase: str = ""
    action: str = ""
    text: str = ""
    command: str = ""  # what is run in that host's folder; empty for an action
    manual: bool = False  # the operator does the work, and the phase only checks it
    batch: int = (
        0  # steps with the same number, other than 0, are one phase on several hosts and may run at the same time
    )


@dataclass(frozen=True)
class Change:
    """The plan as data: all that is rendered comes from here and from the templates.

    `json` is the text of change.json, `digest` the first 12 hex digits of its sha256.
    """

    cluster: Cluster
    method: Method
    topology: Topology
    order: tuple[Line, ...]
    manifests: Dict[str, tuple[Manifest, ...]]
    json: str
    digest: str
    apiservers: Dict[str, ApiManifests] = field(default_factory=dict)

    @property
    def state_directory(self) -> str:
        """The directory in which this change keeps its files on every host."""
        mapping = self.cluster.mapping
        return f"/var/lib/etcd-renumber/{mapping.cluster}/{mapping.change}-{self.digest}"

    def folder_of(self, host: str) -> str:
        """Return the part of the change folder that is copied to this host."""
        mapping = self.cluster.mapping
        if mapping.is_worker(host):
            return "workers"
        return "apiservers" if mapping.is_apiserver(host) else f"hosts/{host}"

    def phases_of(self, host: str) -> list[Phase]:
        """Return the phases that a host of this kind can have in this change, in order."""
        own_kind = self.folder_of(host).partition("/")[0]
        phases = (step for step in self.method.steps(self.topology) if isinstance(step, Phase))
        return list({phase.name: phase for phase in phases if own_kind in folders_of(phase.hosts)}.values())

    def phase_named(self, host: str, name: str) -> Phase | None:
        """Return this phase of a host. A folder of an older release may have one that no longer exists."""
        return next((phase for phase in self.phases_of(host) if phase.name == name), None)

    def step(self, line: Line) -> Phase | Action:
        """Return the declaration behind a step of this release's plan."""
        if phase := self.phase_named(line.host, line.phase):
            return phase
        return next(step for step in self.method.steps(self.topology) if step.name == line.action)

    def order_with(self, *beside: str) -> tuple[Line, ...]:
        """The lines of the order, but for those on other workers and apiservers than these."""
        is_beside = self.cluster.mapping.is_beside
        return tuple(line for line in self.order if line.host in beside or not is_beside(line.host))
