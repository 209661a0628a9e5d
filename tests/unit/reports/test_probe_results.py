"""Converting the probes' log to outages, and showing the outages in the report."""

import json
from dataclasses import replace
from ipaddress import ip_address

import pytest

from etcd_renumber.model.control_plane_run import Outage, PathResult, Traffic
from etcd_renumber.model.run import from_json, to_json
from etcd_renumber.rehearsal.control_plane.lab_plan import pod_network
from etcd_renumber.rehearsal.kubeadm.probe_log import ProbeAttempt, Route, parse, result
from etcd_renumber.rehearsal.kubeadm.probes import probed_nodes
from etcd_renumber.rehearsal.kubeadm.spec import NodeSpec, worker
from etcd_renumber.reports import traffic
from etcd_renumber.reports.chart import build_timeline
from etcd_renumber.reports.run_report import render_rehearsal_pages
from tests.support.rehearsal_records import CONTROL_PLANE, MOVE_STEP, sample_run

ROUTE = Route("pod", "master1", "worker1")
TRAFFIC = Traffic(
    (
        PathResult("pod", "master1", "worker1", 500, 50, (Outage(10.0, 10.0),)),
        PathResult("pod", "worker1", "master1", 500, 60, (Outage(15.0, 10.0), Outage(1000.0, 2.0))),
        PathResult("pod", "worker1", "worker2", 500, 0, ()),
        PathResult("nodeport", "outside", "worker1", 500, 0, ()),
    ),
    restarted=("lab/<probe>",),
)


def test_a_line_of_the_log_is_parsed() -> None:
    assert parse("master1", "ok 12.500 pod worker1") == (ROUTE, ProbeAttempt(12.5, ""))
    assert parse("master1", 'failed 12.500 pod worker1 "i/o timeout"') == (ROUTE, ProbeAttempt(12.5, "i/o timeout"))


@pytest.mark.parametrize(
    ("log", "failed", "outages"),
    [
        ("..........", 0, []),
        ("..xx...x..", 3, [(2, 2), (7, 1)]),
        ("x.......xx", 3, [(0, 1), (8, 2)]),
        ("..     ...", 0, [(1, 6)]),
        ("..x    ...", 1, [(2, 5)]),
        ("          ", 0, [(0, 10)]),
    ],
    ids=["none", "two", "at both ends", "silent probe", "failure, then silence", "never ran"],
)
def test_outages_run_from_a_failure_or_a_silence_to_the_next_success(log: str, failed: int, outages: list) -> None:
    """One character per second: a success, a failure or no attempt. The log is in the order in which attempts ended."""
    attempts = [ProbeAttempt(100.0 + n, "" if mark == "." else "error") for n, mark in enumerate(log) if mark != " "]
    path = result(ROUTE, [ProbeAttempt(99.0, "too early"), *reversed(attempts)], since=100, until=110, zero=100)
    assert (path.attempts, path.failed) == (len(attempts), failed)
    assert [(outage.at, outage.seconds) for outage in path.outages] == outages


def test_the_timeline_has_a_lane_for_each_kind_with_overlapping_outages_merged() -> None:
    run = sample_run(control_plane=replace(CONTROL_PLANE, traffic=TRAFFIC), lines=(MOVE_STEP,))
    assert traffic.lanes(run) == {"pod to pod": [Outage(10.0, 15.0), Outage(1000.0, 2.0)], "NodePort": []}
    timeline = build_timeline(run, 960)
    lanes = {name: y for y, name in timeline.lanes}
    blocks = [block for block in timeline.blocks if block.kind == "outage"]
    assert [block.y for block in blocks] == [lanes["pod to pod"]] * 2
    assert blocks[-1].x + blocks[-1].width <= timeline.width


def test_the_report_lists_totals_and_every_path_with_an_outage() -> None:
    run = sample_run(control_plane=replace(CONTROL_PLANE, traffic=TRAFFIC), lines=(MOVE_STEP,))
    pages = render_rehearsal_pages(run)
    assert "| pod to pod | all | all | 1,500 | 110 | 10.0 |" in pages["REPORT.md"]
    assert "| pod to pod | worker1 | master1 | 500 | 60 | 10.0 |" in pages["REPORT.md"]
    assert "worker2" not in pages["REPORT.md"]
    assert "lab/&lt;probe&gt;" in pages["REPORT.html"] and "<probe>" not in pages["REPORT.md"]


@pytest.mark.parametrize("restarted", [None, (), ("lab/probe",)])
def test_the_record_keeps_the_probes(restarted: tuple[str, ...] | None) -> None:
    run = sample_run(control_plane=replace(CONTROL_PLANE, traffic=replace(TRAFFIC, restarted=restarted)))
    assert from_json(to_json(run)) == run


def test_a_record_of_a_release_without_probes_still_opens() -> None:
    run = sample_run(control_plane=CONTROL_PLANE)
    older = json.loads(to_json(run))
    del older["control_plane"]["traffic"]
    assert from_json(json.dumps(older)) == run
    with_probes = sample_run(control_plane=replace(CONTROL_PLANE, traffic=TRAFFIC))
    page, page_with_probes = (render_rehearsal_pages(record)["REPORT.md"] for record in (run, with_probes))
    assert page.count("\n## ") == page_with_probes.count("\n## ") - 1


@pytest.mark.parametrize(
    ("requested", "address", "expected"),
    [
        ("10.32.0.0/12", "192.168.1.10", "10.32.0.0/12"),
        ("", "192.168.1.10", "10.244.0.0/16"),
        ("192.168.0.0/16", "192.168.1.10", "10.244.0.0/16"),
        ("10.32.0.0/24", "192.168.1.10", "10.244.0.0/16"),
        ("", "10.244.1.10", "172.30.0.0/16"),
    ],
)
def test_a_rehearsal_uses_a_pod_network_that_flannel_can_route(requested: str, address: str, expected: str) -> None:
    assert pod_network(requested, [NodeSpec("a", ip_address(address), ip_address("192.0.2.1"))], "") == expected


def test_only_a_large_cluster_is_probed_in_part() -> None:
    nodes = [worker(number) for number in range(1, 22)]
    assert probed_nodes(nodes[:7]) == nodes[:7]
    assert [node.name for node in probed_nodes(nodes)] == ["worker1", "worker2", "worker20", "worker21"]
