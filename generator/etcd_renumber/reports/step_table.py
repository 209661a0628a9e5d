"""Builds the table of steps for a rehearsal, a rehearsal on a real control plane, or the change itself."""

from __future__ import annotations

from etcd_renumber.model.run import Run, StepRecord

ACTIONS = {"add": "new address added", "remove": "old address removed", "replace": "address changed"}
REHEARSAL_COLUMNS = (
    "step",
    "host",
    "action",
    "seconds",
    "exit status",
    "longest write gap, s",
    "acknowledged writes",
    "raft term",
    "",
)
CONTROL_PLANE_COLUMNS = (
    *REHEARSAL_COLUMNS[:5],
    "etcd write gap, s",
    "API write gap, s",
    "host's API down, s",
    "raft term",
    "",
)
CHANGE_COLUMNS = (
    "step",
    "host",
    "action",
    "operator",
    "started, UTC",
    "seconds",
    "exit status",
    "attempts",
    "rehearsal: seconds",
    "exit status",
    "write gap, s",
    "",
)


def step_rows(run: Run, rehearsal: Run | None) -> list[list[str]]:
    """Return one row for each step. The rows of a real change also show the results of `rehearsal`."""
    if run.control_plane:
        return [_control_plane_row(step) for step in run.lines]
    if run.kind == "rehearsal":
        return [_rehearsal_row(step) for step in run.lines]
    return [_change_row(step, rehearsal) for step in run.lines]


def _rehearsal_row(step: StepRecord) -> list[str]:
    acked = f"{step.acked:,}"
    term = f"{step.term}" if step.term else ""
    return [
        _number(step),
        step.host,
        _action(step),
        f"{step.seconds:.1f}",
        exit_status_of(step),
        f"{step.gap:.2f}",
        acked,
        term,
        step.note,
    ]


def _control_plane_row(step: StepRecord) -> list[str]:
    *first, gap, _, term, note = _rehearsal_row(step)
    return [*first, gap, f"{step.api_gap:.2f}", f"{step.api_away:.1f}" if step.api_away else "", term, note]


def step_columns(run: Run) -> tuple[str, ...]:
    """Return the column headings for the rows of this run."""
    if run.control_plane:
        return CONTROL_PLANE_COLUMNS
    return REHEARSAL_COLUMNS if run.kind == "rehearsal" else CHANGE_COLUMNS


def _change_row(step: StepRecord, rehearsal: Run | None) -> list[str]:
    seconds = f"{step.seconds:.1f}" if step.tries else ""
    tries = f"{step.tries}" if step.tries else ""
    rehearsed = (
        [other for other in rehearsal.lines if (other.line, other.what) == (step.line, step.what)] if rehearsal else []
    )
    rehearsal_cells = (
        [f"{rehearsed[-1].seconds:.1f}", exit_status_of(rehearsed[-1]), f"{rehearsed[-1].gap:.2f}"]
        if rehearsed
        else ["", "", ""]
    )
    return [
        _number(step),
        step.host,
        _action(step),
        step.by,
        format_time(step.began),
        seconds,
        exit_status_of(step),
        tries,
        *rehearsal_cells,
        step.note,
    ]


def _number(step: StepRecord) -> str:
    return f"{step.line}" if step.line else ""


def _action(step: StepRecord) -> str:
    return ACTIONS.get(step.what, step.what)


def exit_status_of(step: StepRecord) -> str:
    """Return the exit status of a phase, followed by the expected one if they differ."""
    if step.exit == -1:
        return "?"
    if step.exit != step.expected:
        return f"{step.exit}, expected {step.expected}"
    return f"{step.exit}" if step.kind == "phase" else ""


def row_class_of(step: StepRecord) -> str:
    """Return the CSS class of a step's row."""
    if step.kind != "phase":
        return "person"
    return "bad" if step.exit != step.expected else ""


def format_time(at: str) -> str:
    """Return a journal time without its fraction of a second: `2030-01-02 03:04:05`."""
    return at[:19].replace("T", " ")
