"""The additional results of a rehearsal on a real control plane. Times are in seconds."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class ControlPlaneHost:
    """The results of one host: the duration of each outage of its API and its etcd, and its final InternalIP.

    `runs` contains "api", "etcd" or both. The hosts of external etcd are not Nodes.
    """

    name: str
    api: tuple[float, ...]
    etcd: tuple[float, ...]
    internal_ip: str
    runs: tuple[str, ...] = ("api", "etcd")


@dataclass(frozen=True)
class Lease:
    """The renewals of a Lease: their number, the longest gap, and whether there was one after the last step."""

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
        return {
            kind: Traffic(tuple(path for path in self.paths if path.kind == kind), self.restarted) for kind in kinds
        }


@dataclass(frozen=True)
class ControlPlane:
    """The results of a real control plane.

    The fields from `acked` to `gap_at` describe writes through the API. `failed` includes `timeouts`.
    `own_bytes` is true if the folder's own runbooks and manifests were run.
    Otherwise the same mapping was rendered from the facts of the test cluster.
    `left` lists the references to old addresses that remained at the end.
    `unlike` lists how the test cluster differed from the cluster in the facts.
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
    hosts: tuple[ControlPlaneHost, ...]
    leases: tuple[Lease, ...]
    left: tuple[str, ...]
    unlike: tuple[str, ...]
    traffic: Traffic | None = None
