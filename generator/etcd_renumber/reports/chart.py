"""Computes the timeline of a run: acknowledged writes over time, and below them one lane of phases for each host.

All coordinates are in the units of the SVG's viewBox. The template REPORT.svg.j2 only prints them.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass

from etcd_renumber.model.control_plane_run import Outage
from etcd_renumber.model.run import LoadRecord, Run, StepRecord
from etcd_renumber.reports import traffic
from etcd_renumber.reports.phase_groups import CHECKS_AND_CLEANUP, PREPARATION

# The height of the graph of writes, and the space above it.
GRAPH_HEIGHT = 150.0
TOP_MARGIN = 20.0
# The approximate width of a lower-case letter.
LETTER_WIDTH = 6.4
# In a timeline that is narrower than this, the names of hosts are above their lanes instead of to their left.
NARROW_BELOW = 600
# The time axis of a run that takes at least this many seconds is labelled in minutes.
MINUTES_FROM = 600
# The legend's caption for each CSS class of a phase.
CAPTIONS = {"reads": "checks and cleanup", "prepares": "preparation", "changes": "changes"}
OUTAGE_CAPTION = "test connections fail"


@dataclass(frozen=True)
class TimelineBlock:
    """A phase or an outage in its lane.

    `kind` is a CSS class. `label` is the longest text that fits: the phase, the step number, or nothing.
    """

    x: float
    y: float
    width: float
    kind: str
    label: str
    title: str


@dataclass(frozen=True)
class TimelineMark:
    """A point in time: a tick of the axis, an address change or an event."""

    x: float
    y: float
    kind: str
    label: str
    title: str = ""


@dataclass(frozen=True)
class Timeline:
    """Everything that the template draws.

    `area` is the SVG path of the writes per second. `levels` are the y and the label of each horizontal grid line. Both
    are empty if writes were not measured. `gap` is the x and the width of the longest time without a write. `legend`
    has the caption of each kind of block.
    """

    width: float
    height: float
    left: float
    bottom: float
    lane: float
    area: str
    levels: tuple[tuple[float, str], ...]
    lanes: tuple[tuple[float, str], ...]
    blocks: tuple[TimelineBlock, ...]
    marks: tuple[TimelineMark, ...]
    ticks: tuple[TimelineMark, ...]
    gap: tuple[float, float]
    legend: dict[str, str]


def hosts_of(run: Run) -> list[str]:
    """Return the members, followed by the other hosts on which the run has a phase."""
    members = [member.name for member in run.members]
    phase_hosts = [step.host for step in run.lines if step.kind == "phase" and step.host != "-"]
    return list(dict.fromkeys(members + phase_hosts))


def build_timeline(run: Run, width: float) -> Timeline:
    """Return the timeline of a run for a width in pixels."""
    narrow = width < NARROW_BELOW
    hosts = hosts_of(run)
    probes = traffic.lanes(run)
    left = 34.0 if narrow else max(70.0, 8 + LETTER_WIDTH * max(map(len, [*hosts, *probes])))
    lane_height = 20.0 if narrow else 22.0
    lane_spacing = 16.0 if narrow else 6.0
    seconds = max(traffic.end_of(run), 1.0)
    scale = (width - left - 6) / seconds
    bottom = TOP_MARGIN + GRAPH_HEIGHT if run.load else 2.0
    lane_tops = {
        name: bottom + 26 + lane_spacing + index * (lane_height + lane_spacing)
        for index, name in enumerate([*hosts, *probes])
    }

    def x(at: float) -> float:
        return round(left + at * scale, 1)

    # A step that was never started may have no host yet.
    phases = [step for step in run.lines if step.kind == "phase" and step.host in lane_tops]
    blocks = [_phase_block(step, x(step.at), lane_tops[step.host], step.seconds * scale) for step in phases]
    for name, outages in probes.items():
        blocks += [
            _outage_block(name, outage, x(outage.at), lane_tops[name], outage.seconds * scale) for outage in outages
        ]
    marks = [
        TimelineMark(
            x(step.at + step.seconds),
            lane_tops.get(step.host, bottom) + lane_height / 2,
            step.kind,
            step.what,
            _tooltip(step),
        )
        for step in run.lines
        if step.kind != "phase"
    ]
    interval = _tick_interval(seconds, tick_count=4 if narrow else 10)
    tick_times = [index * interval for index in range(int(seconds / interval) + 1)]
    top_rate = _top_rate(run.load)
    legend = _legend(phases)
    if probes:
        legend["outage"] = OUTAGE_CAPTION
    return Timeline(
        width=width,
        height=max(lane_tops.values()) + lane_height + 8,
        left=left,
        bottom=bottom,
        lane=lane_height,
        area=_writes_path(run.load, run.seconds, x, top_rate) if run.load else "",
        levels=tuple(
            (TOP_MARGIN + GRAPH_HEIGHT * (1 - fraction), f"{round(top_rate * fraction, 1):g}/s")
            for fraction in (0.5, 1.0)
            if run.load
        ),
        lanes=tuple((y, name) for name, y in lane_tops.items()),
        blocks=tuple(blocks),
        marks=tuple(marks),
        ticks=tuple(TimelineMark(x(at), bottom, "tick", _tick_label(at, seconds)) for at in tick_times),
        gap=(x(run.load.gap_at), max(run.load.gap * scale, 1.5)) if run.load else (0.0, 0.0),
        legend=legend,
    )


def _tick_interval(seconds: float, tick_count: int) -> float:
    """Return a round number of seconds between two ticks, so that the axis has about `tick_count` of them."""
    if seconds >= MINUTES_FROM:
        return _round_up(seconds / tick_count / 60) * 60
    return _round_up(seconds / tick_count)


def _legend(phases: list[StepRecord]) -> dict[str, str]:
    """Return a caption such as "preparation: prepare, quiesce" for each CSS class of these phases."""
    names_by_class: dict[str, list[str]] = {}
    for step in phases:
        names = names_by_class.setdefault(_phase_class(step), [])
        if step.what not in names:
            names.append(step.what)
    return {kind: f"{CAPTIONS[kind]}: {', '.join(names)}" for kind, names in names_by_class.items()}


def _phase_class(step: StepRecord) -> str:
    if step.what in CHECKS_AND_CLEANUP:
        return "reads"
    return "prepares" if step.what in PREPARATION else "changes"


def _phase_block(step: StepRecord, x: float, y: float, width: float) -> TimelineBlock:
    if step.exit != step.expected:
        kind = "bad"
    elif step.expected:
        kind = "drill"
    else:
        kind = _phase_class(step)
    label = next((text for text in (step.what, str(step.line or "")) if width > LETTER_WIDTH * len(text) + 2), "")
    return TimelineBlock(x, y, round(max(width, 2.0), 1), kind, label, _tooltip(step))


def _outage_block(lane: str, outage: Outage, x: float, y: float, width: float) -> TimelineBlock:
    duration = f"{outage.seconds:.0f} s"
    label = duration if width > LETTER_WIDTH * len(duration) + 2 else ""
    title = f"{lane}: at least one path was down for {outage.seconds:.1f} s, from {outage.at:.1f} s"
    return TimelineBlock(x, y, round(max(width, 2.0), 1), "outage", label, title)


def _tooltip(step: StepRecord) -> str:
    line = f"step {step.line}: " if step.line else ""
    status = f", exit status {step.exit}" if step.kind == "phase" else ""
    return f"{line}{step.host} {step.what}, {step.seconds:.1f} s{status}" + (f" ({step.note})" if step.note else "")


def _top_rate(load: LoadRecord | None) -> float:
    """Return the round number of writes per second at the upper edge of the graph."""
    return _round_up(max((index / load.bin for index in load.rate), default=1) or 1) if load else 1.0


def _tick_label(at: float, seconds: float) -> str:
    return f"{at:g} s" if seconds < MINUTES_FROM else f"{at / 60:g} min"


def _writes_path(load: LoadRecord, seconds: float, x: Callable[[float], float], top_rate: float) -> str:
    """Return a closed SVG path with one horizontal segment for each interval in which writes were counted."""
    floor = TOP_MARGIN + GRAPH_HEIGHT
    points = []
    for index, count in enumerate(load.rate):
        # The last interval ends with the run, so it can be shorter.
        width = min(load.bin, seconds - index * load.bin)
        if width < load.bin / 4:
            break
        y = round(floor - GRAPH_HEIGHT * min(count / width / top_rate, 1), 1)
        points.append(f"L{x(index * load.bin)} {y}L{x(min((index + 1) * load.bin, max(seconds, 1.0)))} {y}")
    return f"M{x(0)} {floor}{''.join(points)}V{floor}Z" if points else ""


def _round_up(value: float) -> float:
    """Return a round number that is not less than `value`."""
    power = 10.0 ** len(str(int(value))) / 10 if value >= 1 else 0.1
    return next((factor * power for factor in (1, 1.5, 2, 3, 4, 5, 6, 8, 10) if factor * power >= value), power * 10)


def text_timeline(run: Run, load: LoadRecord, columns: int = 72) -> list[str]:
    """Return the timeline as lines of text, for a ticket that cannot show images.

    The first row shows the writes. It is followed by one row for each host and each kind of probe, and by a legend.
    """
    names = list(dict.fromkeys(step.what for step in run.lines if step.kind == "phase"))
    probes = traffic.lanes(run)
    letters = {name: "abcdefghijklmnopqrstuvwxyz"[index % 26] for index, name in enumerate(names)}
    width = max(map(len, ["writes", *hosts_of(run), *probes]))
    column_seconds = max(traffic.end_of(run), 1.0) / columns
    column_writes = [0.0] * columns
    for index, count in enumerate(load.rate):
        column_writes[min(int(index * load.bin / column_seconds), columns - 1)] += count
    peak = max(column_writes) or 1
    bars = [" ▁▂▃▄▅▆▇█"[math.ceil(8 * writes / peak)] if writes else "·" for writes in column_writes]
    rows = [f"{'writes':<{width}}  {''.join(bars)}"]
    for name in hosts_of(run):
        row = [" "] * columns
        for step in run.lines:
            if step.host == name and step.kind == "phase":
                first = int(step.at / column_seconds)
                last = max(int((step.at + step.seconds) / column_seconds), first + 1)
                row[first:last] = letters[step.what] * len(row[first:last])
        rows.append(f"{name:<{width}}  {''.join(row)}".rstrip())
    for name, outages in probes.items():
        down: set[int] = set()
        for outage in outages:
            down.update(range(int(outage.at / column_seconds), int((outage.at + outage.seconds) / column_seconds) + 1))
        rows.append(f"{name:<{width}}  " + "".join("X" if column in down else "-" for column in range(columns)))
    legend = [f"{letters[name]} {name}" for name in names] + ([f"X {OUTAGE_CAPTION}"] if probes else [])
    return [*rows, "", f"one column is {column_seconds:.1f} s; {', '.join(legend)}"]
