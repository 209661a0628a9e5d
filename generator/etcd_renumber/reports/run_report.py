"""A run as the pages that go on the ticket. One page for both kinds: a rehearsal, and the change itself beside its rehearsal."""

from __future__ import annotations

import re

from etcd_renumber.model.control_plane_run import ControlPlane
from etcd_renumber.model.run import Run
from etcd_renumber.render.environment import environment
from etcd_renumber.reports import traffic
from etcd_renumber.reports.chart import picture, spark
from etcd_renumber.reports.lines import cells_of, columns_of, kind_of

WIDE, NARROW = 960.0, 358.0  # pixels: a desk's page, and what a phone of 390 leaves


def reports(run: Run) -> dict[str, str]:
    """The pages of a rehearsal, file name to text."""
    assert run.load
    rows = cells_of(run, None)
    words = {
        "run": run,
        "verdict": verdict(run),
        "figures": figures(run),
        "seats": seats(run),
        "rows": rows,
        "real": what_was_real(run),
        "paths": traffic.rows(run),
    }
    text = (
        environment()
        .get_template("pages/REPORT.md.j2")
        .render(columns=columns_of(run), spark=spark(run, run.load), cell=cell, **words)
    )
    return {"REPORT.md": text, "REPORT.html": page(run), "COMMANDS.md": commands(run)}


def commands(run: Run) -> str:
    """COMMANDS.md: every command that a rehearsal's runbooks carried out, line by line."""
    return environment().get_template("pages/COMMANDS.md.j2").render(run=run, lines=[d for d in run.lines if d.ran])


def page(run: Run, rehearsal: Run | None = None) -> str:
    """REPORT.html, complete in itself: nothing in it points to anywhere else, no script, no font, nothing to be fetched.

    `rehearsal` is shown beside a change that was carried out, line by line.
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
            figures=figures(run),
            pictures=[(r, (picture(r, WIDE), picture(r, NARROW))) for r in runs],
            seats=seats(run),
            paths=traffic.rows(run),
            columns=columns_of(run),
            rows=[(kind_of(d), cells) for d, cells in zip(run.lines, cells_of(run, rehearsal), strict=True)],
            ran_on=run if run.kind == "rehearsal" else rehearsal,
        )
    )


def verdict(run: Run) -> str:
    """One line: what came of a rehearsal."""
    if not run.passed:
        return f"FAILED: {run.faults[0]}"
    assert run.load
    text = f"passed: {run.load.acked:,} writes acknowledged, none lost, longest write gap {run.load.gap:.2f} s"
    if run.skipped_steps:
        text += f"; {run.skipped_steps} steps could not be rehearsed without --control-plane"
    if plane := run.control_plane:
        text += f"; Kubernetes {plane.kubernetes}: {plane.acked:,} API writes, none lost, longest write gap {plane.gap:.2f} s"
        if plane.traffic:
            text += f"; {plane.traffic.failed:,} of {plane.traffic.attempts:,} probe connections failed"
        text += "" if plane.own_bytes else "; it ran newly rendered files, not the files of the change folder"
    return text


def _badge(run: Run) -> str:
    if run.kind == "rehearsal":
        return f"{'passed' if run.passed else 'failed'}: {what_was_real(run)}"
    return "completed" if run.passed else "evidence is missing or contradictory"


def what_was_real(run: Run) -> str:
    """Which programs of the cluster a rehearsal had, and which it only imitated."""
    if run.control_plane:
        return f"real etcd and Kubernetes {run.control_plane.kubernetes}, simulated network"
    return "real etcd, simulated kubelet, API and network"


def figures(run: Run) -> list[tuple[str, str]]:
    """(what, how much): what a reader looks for first."""
    load = run.load
    if load is None:
        people = list(dict.fromkeys(d.by for d in run.lines if d.by))
        return [
            ("duration, first to last step", _span(run.seconds)),
            ("time spent in phases", _span(sum(d.seconds for d in run.lines if d.kind == "phase"))),
            ("steps completed", f"{sum(d.tries > 0 and d.exit == 0 for d in run.lines)} of {len(run.lines)}"),
            ("steps run more than once", f"{sum(d.tries > 1 for d in run.lines)}"),
            ("operators", ", ".join(people) or "?"),
        ]
    probed = traffic.traffic_of(run)
    return [
        *(traffic.figures(probed) if probed else ()),
        *(through_the_api(run.control_plane) if run.control_plane else ()),
        ("acknowledged writes", f"{load.acked:,}"),
        ("lost writes", f"{load.lost_count:,}"),
        ("longest time without a write", f"{load.gap:.2f} s"),
        (f"stale reads, out of {load.read:,}", f"{len(load.back)}"),
        ("leader elections", f"{run.terms[1] - run.terms[0]}"),
        ("duration, first to last step", _span(max((d.at + d.seconds for d in run.lines), default=0.0))),
    ]


def through_the_api(plane: ControlPlane) -> list[tuple[str, str]]:
    """Figures of the writes through the API, the longest time that one host's API and etcd were away."""
    api, etcd = (max((s for h in plane.hosts for s in getattr(h, kind)), default=0.0) for kind in ("api", "etcd"))
    return [
        ("acknowledged API writes", f"{plane.acked:,}"),
        ("lost API writes", f"{plane.lost_count:,}"),
        ("longest time without an API write", f"{plane.gap:.2f} s"),
        ("API requests that timed out", f"{plane.timeouts:,}"),
        ("longest API downtime of a host", f"{api:.1f} s"),
        ("longest etcd downtime of a host", f"{etcd:.1f} s"),
    ]


def _span(seconds: float) -> str:
    return f"{seconds:.0f} s" if seconds < 600 else f"{seconds / 60:.0f} min"


def seats(run: Run) -> list[dict[str, str]]:
    """Every member before and after; an id that stayed is said once."""
    before, after = ({s.name: s for s in seats} for seats in (run.before, run.after))
    found = []
    for m in run.members:
        was, is_ = before.get(m.name), after.get(m.name)
        ids = [s.id for s in (was, is_) if s]
        found.append(
            {
                "name": m.name,
                "address": f"{m.old} (unchanged)" if m.stays else f"{m.old} → {m.new}",
                "was": was.peer if was else "?",
                "is": is_.peer if is_ else "?",
                "id": " → ".join(dict.fromkeys(ids)) or "?",
            }
        )
    return found


def cell(text: object) -> str:
    """A host's words in Markdown: no cell, line or tag ends by them, and no control character gets through."""
    plain = re.sub(r"[\x00-\x1f\x7f-\x9f]", " ", str(text))
    return " ".join(plain.split()).replace("|", "\\|").replace("<", "&lt;")
