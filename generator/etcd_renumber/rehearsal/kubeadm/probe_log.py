"""What the probes have recorded: connection attempts by path, and the outages that follow from them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

from etcd_renumber.model.control_plane_run import Outage, PathResult

# A probe makes five attempts a second. If it records nothing for this long, its pod is not running.
SILENCE = 3.0


class Route(NamedTuple):
    """A path from a client to a target. docs/lab.md lists the kinds, such as "pod" and "nodeport"."""

    kind: str
    source: str
    target: str

    def __str__(self) -> str:
        return f"{self.source} to {self.kind} {self.target}"


@dataclass(frozen=True)
class ProbeAttempt:
    """One connection: when it started on the monotonic clock, and its error, which is empty after a success."""

    at: float
    error: str


def parse(source: str, line: str) -> tuple[Route, ProbeAttempt]:
    """Parse a line of the probe on `source`: "ok 12.5 pod worker1" or "failed 12.5 pod worker1 ERROR"."""
    outcome, at, kind, target, *error = line.split(" ", 4)
    return Route(kind, source, target), ProbeAttempt(float(at), "" if outcome == "ok" else "".join(error).strip('"'))


def result(route: Route, attempts: Iterable[ProbeAttempt], since: float, until: float, zero: float) -> PathResult:
    """Summarise the attempts between two times. Times in the result count from `zero`."""
    inside = sorted((a for a in attempts if since <= a.at <= until), key=lambda attempt: attempt.at)
    periods = _outages(inside, since, until)
    outages = tuple(Outage(round(start - zero, 1), round(end - start, 1)) for start, end in periods)
    return PathResult(*route, len(inside), sum(bool(attempt.error) for attempt in inside), outages)


def _outages(attempts: list[ProbeAttempt], since: float, until: float) -> list[tuple[float, float]]:
    """Return the periods from a failure, or from the start of a silence, to the next success."""
    periods = []
    previous = since
    start: float | None = None
    for attempt in (*attempts, ProbeAttempt(until, "")):
        if start is None and attempt.at - previous > SILENCE:
            start = previous
        if start is None and attempt.error:
            start = attempt.at
        if start is not None and not attempt.error:
            periods.append((start, attempt.at))
            start = None
        previous = attempt.at
    return periods
