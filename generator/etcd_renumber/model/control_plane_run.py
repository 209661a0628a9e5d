"""What a rehearsal on a real control plane saw beside what every rehearsal sees, as frozen values. Times are seconds."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class HostSeen:
    """One host of a real control plane: each time that its API and its etcd were away, its Node's InternalIP at the end.

    `runs`: "api", "etcd" or both; etcd may have hosts of its own, which are no Nodes.
    """

    name: str
    api: tuple[float, ...]
    etcd: tuple[float, ...]
    internal_ip: str
    runs: tuple[str, ...] = ("api", "etcd")


@dataclass(frozen=True)
class Lease:
    """How often a Lease was seen renewed, the longest time without, and whether it was renewed after the last line."""

    name: str
    renewals: int
    longest: float
    at_the_end: bool


@dataclass(frozen=True)
class Outage:
    """A period in which no connection on a path succeeded."""

    at: float
    seconds: float


@dataclass(frozen=True)
class PathResult:
    """The connections from one client to one target. `kind` is "pod", "service", "dns", "api" or "nodeport"."""

    kind: str
    source: str
    target: str
    attempts: int
    failed: int
    outages: tuple[Outage, ...]

    @property
    def longest_outage(self) -> float:
        """The duration of the longest outage, or 0 if there was none."""
        return max((outage.seconds for outage in self.outages), default=0.0)


@dataclass(frozen=True)
class Traffic:
    """What the probes measured. `restarted` lists pods in the pod network, and is None if the API did not answer."""

    paths: tuple[PathResult, ...]
    restarted: tuple[str, ...] | None

    @property
    def attempts(self) -> int:
        """The number of connections on all paths."""
        return sum(path.attempts for path in self.paths)

    @property
    def failed(self) -> int:
        """The number of failed connections on all paths."""
        return sum(path.failed for path in self.paths)

    @property
    def longest_outage(self) -> float:
        """The longest outage of any path."""
        return max((path.longest_outage for path in self.paths), default=0.0)

    def by_kind(self) -> dict[str, Traffic]:
        """Split the paths by their kind."""
        kinds = dict.fromkeys(path.kind for path in self.paths)
        return {kind: Traffic(tuple(p for p in self.paths if p.kind == kind), self.restarted) for kind in kinds}


@dataclass(frozen=True)
class ControlPlane:
    """What a real control plane showed. `acked` and what follows are writes through the API, `timeouts` are among `failed`.

    `own_bytes`: the folder's own runbooks and manifests were run; else the same mapping was rendered from the replica's
    facts. `left` still names an old address at the end, `unlike` is what was not like the cluster of the facts.
    `traffic` is None in the records of releases that had no probes.
    """

    kubernetes: str
    own_bytes: bool
    endpoint: str
    acked: int
    failed: int
    timeouts: int
    refused: int
    lost_count: int
    gap: float
    gap_at: float
    hosts: tuple[HostSeen, ...]
    leases: tuple[Lease, ...]
    left: tuple[str, ...]
    unlike: tuple[str, ...]
    traffic: Traffic | None = None
