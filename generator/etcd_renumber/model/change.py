"""The immutable values from the input to the plan: the facts, the cluster and the change.

Addresses are `ipaddress` objects. They are text only in input and output.
"""

from __future__ import annotations

from collections.abc import Mapping as Dict
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from etcd_renumber.model.etcd_config import Etcd
from etcd_renumber.model.host_facts import HostFacts, Link
from etcd_renumber.model.host_layout import HostLayout
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.method import Action, Method, Phase, Stage, folders_of
from etcd_renumber.model.nodes import Addons, NewVip, Node, NodePorts
from etcd_renumber.model.reference_scope import Scope
from etcd_renumber.model.references import References
from etcd_renumber.model.roles import WORKER, Roles
from etcd_renumber.model.topology import Topology


# Facts are compared by identity, so that they can be the key of a cache.
@dataclass(frozen=True, eq=False)
class Facts:
    """The files that were collected from a server.

    These are its manifests by name, etcd's CA certificate if available, and the files of etcd's systemd service.
    """

    member: str
    folder: Path
    manifests: Dict[str, str]
    ca_pem: str | None = None
    etcd: Etcd | None = None
    unit_files: Dict[str, str] = field(default_factory=dict)
    about: HostFacts | None = None


@dataclass(frozen=True)
class HostNetwork:
    """The links of a member's two addresses, if they are known.

    `connects_directly` is true if its kubeconfigs use neither a name nor a load balancer.
    """

    old_link: Link | None = None
    new_link: Link | None = None
    connects_directly: bool = False
    servers: tuple[str, ...] = ()  # the URLs in its kubeconfigs
    has_new_address: bool = False  # the host had it before the change


@dataclass(frozen=True)
class Cluster:
    """The mapping with the facts of its hosts, by server name. A host without facts is missing from `facts`.

    `apiservers` are the manifests of kube-apiserver on the hosts of that name.
    `workers` are the facts of the workers. Only a move of the whole cluster has them, and the last three fields.
    Those, `ca_fingerprint` and `networks` are given if the cluster was read from a change.json. Otherwise `plan`
    derives them.
    """

    mapping: Mapping
    facts: Dict[str, Facts]
    ca_fingerprint: str = ""
    apiservers: Dict[str, str] = field(default_factory=dict)
    networks: Dict[str, HostNetwork] = field(default_factory=dict)
    workers: Dict[str, HostFacts] = field(default_factory=dict)
    nodes: Dict[str, Node] = field(default_factory=dict)
    addons: Addons = field(default_factory=Addons)
    references: References = field(default_factory=References)

    def network(self, member: str) -> HostNetwork:
        """Return what is known about this member's network."""
        return self.networks.get(member, HostNetwork())

    @property
    def election_timeouts(self) -> list[str]:
        """The value of --election-timeout, in milliseconds, of each member that has the flag."""
        timeouts = (facts.etcd.flags.get("election-timeout", "") for facts in self.facts.values() if facts.etcd)
        return [timeout for timeout in timeouts if timeout]


@dataclass(frozen=True)
class Manifest:
    """A manifest of one host, before and after the change. `old` equals `new` if it contains no address that moves.

    `path` is set only for a file of etcd's systemd service. Other files are in kubelet's manifest directory.
    """

    file: str
    old: str
    new: str
    path: str = ""

    @property
    def changes(self) -> bool:
        """Whether the change rewrites this file."""
        return self.old != self.new


@dataclass(frozen=True)
class ApiManifests:
    """The versions of kube-apiserver.yaml on a host without a member.

    `widened` has both the old and the new addresses of etcd. `switched` has only the new ones.
    """

    old: str
    widened: str
    switched: str


@dataclass(frozen=True)
class PlanStep:
    """One numbered step of RUNBOOK.md: a `phase` that runs on `host`, or an `action` on its addresses."""

    line: int
    host: str
    kind: Literal["phase", "address"]
    phase: str = ""
    action: str = ""
    text: str = ""
    command: str = ""  # what is run in that host's folder; empty for an action
    manual: bool = False  # the operator does the work, and the phase only checks it
    # Steps with the same number, other than 0, are one phase on several hosts. They may run at the same time.
    batch: int = 0
    stage: str = ""  # empty in the plans of release 0.4.0 and earlier


@dataclass(frozen=True)
class ServerPlan:
    """The values that planning derives for one server."""

    # The topology as it applies to this host. For example, systemd may run etcd only on some members.
    topology: Topology
    layout: HostLayout
    # The manifests in which placeholders replace secrets.
    masked_manifests: tuple[Manifest, ...]


@dataclass(frozen=True)
class ApiServerPlan:
    """The values that planning derives for a kube-apiserver that connects to external etcd."""

    port: int
    # The certificate, the key and the CA with which it connects to etcd.
    etcd_tls: tuple[str, str, str]


@dataclass(frozen=True)
class ReconnectPlan:
    """The values of reconnect.sh. `services` and `files` are the systemd services and the files that run etcd."""

    mapping: Mapping
    client_port: int
    peer_port: int
    services: tuple[str, ...]
    files: tuple[str, ...]


@dataclass(frozen=True)
class UnchangedValue:
    """A value in the manifests that is not rewritten, although it contains an address that moves."""

    name: str
    value: str
    reason: str
    # Example: etcd.yaml of master1, master2
    locations: str


@dataclass(frozen=True)
class Change:
    """The plan. The change folder is rendered only from these values and from the templates."""

    cluster: Cluster
    method: Method
    topology: Topology
    order: tuple[PlanStep, ...]
    manifests: Dict[str, tuple[Manifest, ...]]
    # The text of change.json, and the first 12 hex digits of its SHA-256 checksum.
    json: str
    digest: str
    apiservers: Dict[str, ApiManifests]
    server_plans: Dict[str, ServerPlan]
    api_server_plans: Dict[str, ApiServerPlan]
    # None if reconnect.sh cannot work for this mapping.
    reconnect: ReconnectPlan | None
    # Empty if the facts do not contain etcd's CA.
    ca_fingerprint: str
    reference_scope: Scope
    unchanged_values: tuple[UnchangedValue, ...]
    # The text that replaces a secret in a masked manifest.
    secret_placeholder: str
    new_vip: NewVip
    # None unless kube-proxy limits the addresses on which NodePorts answer.
    node_ports: NodePorts | None

    @property
    def state_directory(self) -> str:
        """The directory in which this change keeps its files on every host."""
        mapping = self.cluster.mapping
        return f"/var/lib/etcd-renumber/{mapping.cluster}/{mapping.change}-{self.digest}"

    @property
    def stages(self) -> dict[Stage, list[PlanStep]]:
        """The stages that have steps in this change, in order, with those steps."""
        declared = (entry for entry in self.method.order if isinstance(entry, Stage))
        steps = {stage: [line for line in self.order if line.stage == stage.name] for stage in declared}
        return {stage: lines for stage, lines in steps.items() if lines}

    def roles_of(self, host: str) -> Roles:
        """Return the roles of a server or a worker."""
        return self.server_plans[host].topology.roles if host in self.server_plans else WORKER

    @property
    def control_plane(self) -> list[str]:
        """The names of the servers that run kube-apiserver."""
        return [name for name in self.server_plans if self.roles_of(name).control_plane]

    def candidates_for(self, step: Phase | Action) -> list[str]:
        """Return the hosts that can run a once-per-cluster step. The first one that is not left out runs it."""
        if step.hosts == "first member":
            return [member.name for member in self.cluster.mapping.members]
        return self.control_plane if step.hosts == "first control plane node" else []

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

    def step(self, line: PlanStep) -> Phase | Action:
        """Return the declaration behind a step of this release's plan."""
        if phase := self.phase_named(line.host, line.phase):
            return phase
        return next(step for step in self.method.steps(self.topology) if step.name == line.action)

    def member_steps_with(self, *other_hosts: str) -> tuple[PlanStep, ...]:
        """Return the steps on the members, and on the given workers and API servers."""
        lacks_member = self.cluster.mapping.is_non_member
        return tuple(line for line in self.order if line.host in other_hosts or not lacks_member(line.host))
