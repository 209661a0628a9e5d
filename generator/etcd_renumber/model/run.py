"""The record of one run of a change folder: a rehearsal or the real change. run.json stores the fields by name.

Times are in seconds. `at` counts from the start of the run; all other times are durations.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from functools import cache
from typing import Literal

from pydantic import TypeAdapter

from etcd_renumber.model.control_plane_run import ControlPlane

FORMAT = 1
# A change folder has the record of its last rehearsal in FOLDER/FILE.
FOLDER = "rehearsal"
FILE = "run.json"


@dataclass(frozen=True)
class RegisteredMember:
    """An entry of etcd's member list, before or after the run. `id` is in hex; `peer` and `client` are URLs."""

    name: str
    id: str
    peer: str
    client: str


@dataclass(frozen=True)
class MappedMember:
    """A member of the mapping, with its addresses as text."""

    name: str
    old: str
    new: str
    stays: bool


@dataclass(frozen=True)
class StepRecord:
    """The result of one step of the plan. `line` is 0 for an event outside the plan, such as a crash.

    `kind` is "phase", "address" or "event".
    `gap` is the longest time in this step without an acknowledged write.
    `acked` counts the acknowledged writes since the start of the run.
    `term` is etcd's raft term after the step, or 0 if it is unknown.
    `said` has the last lines of output if the exit status was not the expected one.
    `ran` has the commands that the runbook ran in a rehearsal.

    In a real change, `by` is the operator, and `began` is the start time by the host's clock.
    `tries` is the number of runs of the phase. `exit` is -1 if it is unknown.

    On a real control plane, `api_gap` is the `gap` of writes through the API.
    `api_away` is the downtime of this host's own API server.
    """

    line: int
    host: str
    kind: str
    what: str
    at: float
    seconds: float
    exit: int = 0
    expected: int = 0
    gap: float = 0.0
    acked: int = 0
    term: int = 0
    note: str = ""
    said: tuple[str, ...] = ()
    ran: tuple[str, ...] = ()
    by: str = ""
    began: str = ""
    commands: int = -1
    tries: int = 1
    api_gap: float = 0.0
    api_away: float = 0.0


@dataclass(frozen=True)
class LoadRecord:
    """The results of the writers and the reader.

    `rate` has the number of acknowledged writes per `bin` seconds. `gap_at` is the start of the longest gap.
    """

    writers: int
    acked: int
    failed: int
    refused: int
    lost: tuple[str, ...]
    lost_count: int
    gap: float
    gap_at: float
    bin: float
    rate: tuple[int, ...]
    read: int
    unread: int
    back: tuple[str, ...]


@dataclass(frozen=True)
class Run:
    """The record of one run.

    `folder_sha256` is the checksum of SHA256SUMS, so it covers every rendered byte.
    `faults` is empty if all checks passed. Only a rehearsal has a `load`.
    """

    kind: Literal["rehearsal", "change"]
    cluster: str
    change: str
    method: str
    digest: str
    folder_sha256: str
    began: str
    seconds: float
    faults: tuple[str, ...]
    members: tuple[MappedMember, ...]
    lines: tuple[StepRecord, ...]
    before: tuple[RegisteredMember, ...]
    after: tuple[RegisteredMember, ...]
    cluster_ids: tuple[str, str]
    terms: tuple[int, int] = (0, 0)
    load: LoadRecord | None = None
    versions: Mapping[str, str] = field(default_factory=dict)
    assumed: tuple[str, ...] = ()
    options: tuple[str, ...] = ()
    control_plane: ControlPlane | None = None
    skipped_steps: int = 0  # how many steps of the plan could not be rehearsed
    format: int = FORMAT

    @property
    def passed(self) -> bool:
        """Whether all checks passed and no write was lost."""
        return not self.faults


def to_json(run: Run) -> str:
    """Return the text of run.json, with sorted keys."""
    return json.dumps(asdict(run), indent=1, sort_keys=True, ensure_ascii=False) + "\n"


def from_json(text: str) -> Run:
    """Parse run.json, and ignore unknown keys. Raises ValueError if the text is not a record in this format."""
    try:
        data = json.loads(text)
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
    run = _adapter().validate_python(data)
    if data.get("format") != FORMAT:
        raise ValueError(f"format {data.get('format')}, not {FORMAT}")
    return run


@cache
def _adapter() -> TypeAdapter[Run]:
    return TypeAdapter(Run)
