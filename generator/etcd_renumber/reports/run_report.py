"""Renders the reports of a run, for the ticket.

The same HTML page shows a rehearsal, or a real change beside its rehearsal.
"""

from __future__ import annotations

import re

from etcd_renumber.model.control_plane_run import ControlPlane
from etcd_renumber.model.run import Run
from etcd_renumber.render.environment import environment
from etcd_renumber.reports import traffic
from etcd_renumber.reports.chart import build_timeline, text_timeline
from etcd_renumber.reports.step_table import row_class_of, step_columns, step_rows

# The widths of the timeline in pixels: on a desktop, and inside the margins of a phone that is 390 pixels wide.
WIDE = 960.0
NARROW = 358.0


def render_rehearsal_pages(run: Run) -> dict[str, str]:
    """Return the text of each page of a rehearsal, by file name."""
    assert run.load
    context = {
        "run": run,
        "verdict": rehearsal_verdict(run),
        "figures": headline_figures(run),
        "members": _member_rows(run),
        "columns": step_columns(run),
        "rows": step_rows(run, None),
        "test_cluster": describe_test_cluster(run),
        "paths": traffic.rows(run),
        "text_timeline": text_timeline(run, run.load),
        "cell": escape_cell,
    }
    markdown = environment().get_template("pages/REPORT.md.j2").render(context)
    return {"REPORT.md": markdown, "REPORT.html": render_html_report(run), "COMMANDS.md": _render_commands(run)}


def _render_commands(run: Run) -> str:
    """Return COMMANDS.md, which lists the commands of each step of a rehearsal."""
    return (
        environment()
        .get_template("pages/COMMANDS.md.j2")
        .render(run=run, lines=[step for step in run.lines if step.ran])
    )


def render_html_report(run: Run, rehearsal: Run | None = None) -> str:
    """Return REPORT.html. It is self-contained: it has no links, scripts or fonts, and loads nothing.

    For a real change, `rehearsal` is shown beside it, step by step.
    """
    runs = [run, *([rehearsal] if rehearsal else [])]
    return (
        environment(html=True)
        .get_template("pages/REPORT.html.j2")
        .render(
            run=run,
            rehearsal=rehearsal,
            title=f"{'Rehearsal' if run.kind == 'rehearsal' else 'Change'} of {run.cluster}",
            badge=_badge(run),
            figures=headline_figures(run),
            pictures=[(shown, (build_timeline(shown, WIDE), build_timeline(shown, NARROW))) for shown in runs],
            members=_member_rows(run),
            paths=traffic.rows(run),
            columns=step_columns(run),
            rows=[
                (row_class_of(step), cells) for step, cells in zip(run.lines, step_rows(run, rehearsal), strict=True)
            ],
            ran_on=run if run.kind == "rehearsal" else rehearsal,
        )
    )


def rehearsal_verdict(run: Run) -> str:
    """Return the result of a rehearsal in one line."""
    if not run.passed:
        return f"FAILED: {run.faults[0]}"
    assert run.load
    text = f"passed: {run.load.acked:,} writes acknowledged, none lost, longest write gap {run.load.gap:.2f} s"
    if run.skipped_steps:
        text += f"; {run.skipped_steps} steps could not be rehearsed without --control-plane"
    if plane := run.control_plane:
        text += f"; Kubernetes {plane.kubernetes}: {plane.acked:,} API writes, none lost"
        text += f", longest write gap {plane.gap:.2f} s"
        if plane.traffic:
            text += f"; {plane.traffic.failed:,} of {plane.traffic.attempts:,} probe connections failed"
        text += "" if plane.own_bytes else "; it ran newly rendered files, not the files of the change folder"
    return text


def _badge(run: Run) -> str:
    if run.kind == "rehearsal":
        return f"{'passed' if run.passed else 'failed'}: {describe_test_cluster(run)}"
    return "completed" if run.passed else "evidence is missing or contradictory"


def describe_test_cluster(run: Run) -> str:
    """Describe which components of the test cluster were real, and which were simulated."""
    if run.control_plane:
        return f"real etcd and Kubernetes {run.control_plane.kubernetes}, simulated network"
    return "real etcd, simulated kubelet, API and network"


def headline_figures(run: Run) -> list[tuple[str, str]]:
    """Return the most important figures of a run, each after its caption."""
    load = run.load
    if load is None:
        operators = list(dict.fromkeys(step.by for step in run.lines if step.by))
        return [
            ("duration, first to last step", _format_duration(run.seconds)),
            ("time spent in phases", _format_duration(sum(step.seconds for step in run.lines if step.kind == "phase"))),
            ("steps completed", f"{sum(step.tries > 0 and step.exit == 0 for step in run.lines)} of {len(run.lines)}"),
            ("steps run more than once", f"{sum(step.tries > 1 for step in run.lines)}"),
            ("operators", ", ".join(operators) or "?"),
        ]
    probed = traffic.traffic_of(run)
    return [
        *(traffic.figures(probed) if probed else ()),
        *(api_figures(run.control_plane) if run.control_plane else ()),
        ("acknowledged writes", f"{load.acked:,}"),
        ("lost writes", f"{load.lost_count:,}"),
        ("longest time without a write", f"{load.gap:.2f} s"),
        (f"stale reads, out of {load.read:,}", f"{len(load.back)}"),
        ("leader elections", f"{run.terms[1] - run.terms[0]}"),
        (
            "duration, first to last step",
            _format_duration(max((step.at + step.seconds for step in run.lines), default=0.0)),
        ),
    ]


def api_figures(plane: ControlPlane) -> list[tuple[str, str]]:
    """Return the figures of the API writes, and the longest downtime of one host's API server and etcd."""
    api = max((seconds for host in plane.hosts for seconds in host.api), default=0.0)
    etcd = max((seconds for host in plane.hosts for seconds in host.etcd), default=0.0)
    return [
        ("acknowledged API writes", f"{plane.acked:,}"),
        ("lost API writes", f"{plane.lost_count:,}"),
        ("longest time without an API write", f"{plane.gap:.2f} s"),
        ("API requests that timed out", f"{plane.timeouts:,}"),
        ("longest API downtime of a host", f"{api:.1f} s"),
        ("longest etcd downtime of a host", f"{etcd:.1f} s"),
    ]


def _format_duration(seconds: float) -> str:
    return f"{seconds:.0f} s" if seconds < 600 else f"{seconds / 60:.0f} min"


def _member_rows(run: Run) -> list[dict[str, str]]:
    """Return each member before and after the run. An unchanged ID is shown once."""
    members_before = {member.name: member for member in run.before}
    members_after = {member.name: member for member in run.after}
    rows = []
    for member in run.members:
        before = members_before.get(member.name)
        after = members_after.get(member.name)
        ids = [state.id for state in (before, after) if state]
        rows.append(
            {
                "name": member.name,
                "address": f"{member.old} (unchanged)" if member.stays else f"{member.old} → {member.new}",
                "peer_before": before.peer if before else "?",
                "peer_after": after.peer if after else "?",
                "id": " → ".join(dict.fromkeys(ids)) or "?",
            }
        )
    return rows


def escape_cell(text: object) -> str:
    """Escape text from a host for Markdown, so that it cannot end a cell or a line, or begin a tag.

    Control characters become spaces.
    """
    plain = re.sub(r"[\x00-\x1f\x7f-\x9f]", " ", str(text))
    return " ".join(plain.split()).replace("|", "\\|").replace("<", "&lt;")
