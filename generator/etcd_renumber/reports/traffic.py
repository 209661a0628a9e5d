"""Prepares the probe results of a rehearsal for its report: headline figures, a table, and outages for the timeline."""

from __future__ import annotations

from etcd_renumber.model.control_plane_run import Outage, Traffic
from etcd_renumber.model.run import Run

TITLES = {"pod": "pod to pod", "service": "ClusterIP", "dns": "DNS name", "api": "API Service", "nodeport": "NodePort"}


def traffic_of(run: Run) -> Traffic | None:
    """Return what the probes measured, or None if the run had no probes."""
    return run.control_plane.traffic if run.control_plane else None


def figures(traffic: Traffic) -> list[tuple[str, str]]:
    """Return the headline figures, each with its caption."""
    return [
        (f"failed probe connections, out of {traffic.attempts:,}", f"{traffic.failed:,}"),
        ("longest outage of one path", f"{traffic.longest_outage:.1f} s"),
        ("restarted workload pods", "not checked" if traffic.restarted is None else str(len(traffic.restarted))),
    ]


def lanes(run: Run) -> dict[str, list[Outage]]:
    """Return, for each kind of path, the periods in which at least one such path was down."""
    traffic = traffic_of(run)
    kinds = traffic.by_kind() if traffic else {}
    return {TITLES.get(kind, kind): _merge_outages(results) for kind, results in kinds.items()}


def end_of(run: Run) -> float:
    """Return the end of the timeline. An outage can outlast the last step."""
    return max([run.seconds, *(outage.at + outage.seconds for lane in lanes(run).values() for outage in lane)])


def _merge_outages(traffic: Traffic) -> list[Outage]:
    merged: list[Outage] = []
    outages = [outage for path in traffic.paths for outage in path.outages]
    for outage in sorted(outages, key=lambda outage: outage.at):
        if merged and outage.at <= merged[-1].at + merged[-1].seconds:
            last = merged.pop()
            outage = Outage(last.at, round(max(last.seconds, outage.at + outage.seconds - last.at), 1))
        merged.append(outage)
    return merged


def rows(run: Run) -> list[tuple[str, ...]]:
    """Return the table: kind, client, target, connections, failed, longest outage.

    Each kind has a row with its totals, followed by the paths that had an outage.
    """
    traffic = traffic_of(run)
    table: list[tuple[str, ...]] = []
    for kind, results in traffic.by_kind().items() if traffic else ():
        title = TITLES.get(kind, kind)
        table.append(
            (title, "all", "all", f"{results.attempts:,}", f"{results.failed:,}", f"{results.longest_outage:.1f}")
        )
        table += [
            (title, path.source, path.target, f"{path.attempts:,}", f"{path.failed:,}", f"{path.longest_outage:.1f}")
            for path in results.paths
            if path.outages
        ]
    return table
