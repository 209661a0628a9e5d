"""`rehearse --control-plane`: its report, its verdict and its progress bar."""

from __future__ import annotations

import re
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcd_renumber.cli.review import check_rehearsal
from etcd_renumber.methods import METHODS
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.control_plane_run import ControlPlaneHost, Lease
from etcd_renumber.model.run import StepRecord, from_json, to_json
from etcd_renumber.rehearsal.control_plane import measurements
from etcd_renumber.rehearsal.control_plane.lab_limitations import describe_differences
from etcd_renumber.rehearsal.control_plane.lab_plan import LabPlan
from etcd_renumber.rehearsal.control_plane.remaining_references import connections
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.lab.process import CommandResult
from etcd_renumber.rehearsal.limitations import NOT_TESTED, describe_simulation
from etcd_renumber.rehearsal.progress import format_bar
from etcd_renumber.rehearsal.runner import StatusChecks
from etcd_renumber.reports.run_report import api_figures, rehearsal_verdict, render_rehearsal_pages
from harness.scenario import Scenario, hosts
from tests.support.rehearsal_records import CONTROL_PLANE, MOVE_STEP, sample_run


def test_a_report_includes_the_control_plane_results(tmp_path: Path) -> None:
    run = sample_run(control_plane=CONTROL_PLANE, lines=(MOVE_STEP,))
    assert from_json(to_json(run)) == run
    pages = render_rehearsal_pages(run)
    assert "| 10 | master1 | move | 9.0 | 0 | 0.40 | 0.21 | 8.5 | 3 |  |" in pages["REPORT.md"]
    assert "| master1 | 8.5 | 2.1 | 192.168.110.10 |" in pages["REPORT.md"]
    assert "| master1 | 9 | 10.1 | NO |" in pages["REPORT.md"]
    assert re.findall(r"\d[\d,.]+", rehearsal_verdict(run))[-3:] == ["1.24.3", "9,000", "0.21"]
    assert rehearsal_verdict(run) in pages["REPORT.md"]
    for value in (*CONTROL_PLANE.left, *CONTROL_PLANE.unlike, *dict(api_figures(CONTROL_PLANE))):
        assert value in pages["REPORT.md"] and value in pages["REPORT.html"]
    assert "not its files" not in pages["REPORT.md"]


def test_a_report_of_a_second_rendering_does_not_claim_that_the_original_files_ran(tmp_path: Path) -> None:
    (tmp_path / "SHA256SUMS").write_text("x  y\n")
    run = sample_run(control_plane=replace(CONTROL_PLANE, own_bytes=False), folder_sha256=sha256("x  y\n"))
    text, html = render_rehearsal_pages(run)["REPORT.md"], render_rehearsal_pages(run)["REPORT.html"]
    assert "files that were run" not in text and "**not its files**" in text and "not its files" in html
    assert check_rehearsal(run, tmp_path).code == "rehearsal-passed-with-other-files"
    assert rehearsal_verdict(run) != rehearsal_verdict(replace(run, control_plane=CONTROL_PLANE))


def test_differences_from_the_users_cluster_are_listed_most_important_first(three_members: Scenario) -> None:
    lab_plan = LabPlan(ClusterSpec("1.24.3"), "the nearest one", ("a reason",), ("a flag",))
    version, files, reason, flag, *_ = describe_differences(
        lab_plan, False, ["a reason"], three_members.change, three_members.change
    )
    assert version == "Kubernetes 1.24.3: the nearest one"
    assert "NOT" in files and reason.endswith("a reason") and flag == "a flag"
    differences = describe_differences(
        LabPlan(ClusterSpec("1.24.3"), "yours", (), (), same_minor=True),
        True,
        [],
        three_members.change,
        three_members.change,
    )
    assert "unmodified" in differences[0] and not any("1.24.3" in text or "NOT" in text for text in differences)


def test_a_simulated_rehearsal_lists_what_it_did_not_test(three_members: Scenario) -> None:
    assert describe_simulation(three_members.change, None)[-1] == NOT_TESTED and "--control-plane" in NOT_TESTED


def test_a_servers_end_of_a_dead_connection_is_not_a_remaining_reference() -> None:
    listening = '0 4096 *:6443 *:* users:(("kube-apiserver",pid=1,fd=3))'
    established = """0 0 [::ffff:198.51.100.1]:6443 [::ffff:192.0.2.1]:10566 users:(("kube-apiserver",pid=1,fd=4))
0 0 [::ffff:192.0.2.1]:6443 [::ffff:198.51.100.2]:40000 users:(("kube-apiserver",pid=1,fd=5))
0 0 192.0.2.1:40001 10.96.0.1:443 users:(("flanneld",pid=2,fd=3))
0 0 198.51.100.1:40002 192.0.2.1:6443 users:(("kube-proxy",pid=3,fd=3))"""
    assert connections(established, listening, ["192.0.2.1"]) == [
        "connection of kube-apiserver, [::ffff:192.0.2.1]:6443 to [::ffff:198.51.100.2]:40000",
        "connection of flanneld, 192.0.2.1:40001 to 10.96.0.1:443",
        "connection of kube-proxy, 198.51.100.1:40002 to 192.0.2.1:6443",
    ]


def make_load() -> ApiLoad:
    nodes = tuple(NodeSpec(f"m{n}", ip_address(f"192.0.2.{n}"), ip_address(f"198.51.100.{n}")) for n in (1, 2, 3))
    load = ApiLoad(SimpleNamespace(spec=ClusterSpec(nodes=nodes)))
    load.began, load.stopped = 10.0, 30.0
    load.acked = [("a", 11.0), ("b", 29.0)]
    return load


def test_the_control_plane_passes_only_with_every_lease_node_and_write() -> None:
    load = make_load()
    leases = [Lease("kube-scheduler", 4, 2.0, True), Lease("m2", 1, 9.0, False)]
    control_plane_hosts = [
        ControlPlaneHost("m1", (), (), "198.51.100.1"),
        ControlPlaneHost("m2", (), (), "192.0.2.2"),
        ControlPlaneHost("m3", (), (), ""),
    ]
    faults = measurements.faults(load.cluster, load, METHODS["rolling"], control_plane_hosts, leases, ["b"])
    assert [re.findall(r"Lease|Node|\bm\d|\bb$|\d[\d.]*", fault) for fault in faults] == [
        ["1", "b"],
        ["Lease", "m2", "60"],
        ["Node", "m2", "192.0.2.2", "198.51.100.2"],
        ["Node", "m3", "198.51.100.3"],
        ["18.0", "3"],
    ]


def test_a_step_records_the_api_gap_and_the_downtime_of_its_host() -> None:
    load = make_load()
    load.changes = [("ready", 14.0, "m1", "no"), ("ready", 21.5, "m1", "yes"), ("ready", 25.0, "m1", "no")]
    line = StepRecord(1, "m1", "phase", "move", at=2.0, seconds=10.0)
    assert [(d.api_gap, d.api_away) for d in measurements.with_api([line], 10.0, load)] == [(10.0, 7.5)]


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "[....................] 0:00 of about 6 min  hosts"),
        (80, "[####................] 1:20 of about 6 min  hosts"),
        (500, "[####################] 8:20 of about 6 min  hosts"),
    ],
)
def test_the_progress_bar_shows_the_expected_duration(seconds: int, text: str) -> None:
    assert format_bar(seconds, 360, "hosts") == text


class FakeCommand:
    """A fake of a running `status` command."""

    def __init__(self, log: list[str], host: str) -> None:
        self.log, self.host, self.is_running = log, host, True

    def wait(self, seconds: float) -> CommandResult:
        self.log.append(f"wait {self.host}")
        self.is_running = False
        return CommandResult((), int(self.host == "master2"), "", "", "", 0.1)


class FakeCluster:
    """A fake cluster of two hosts that records each status query."""

    def __init__(self) -> None:
        self.log: list[str] = []
        self.planned_members = hosts(2)
        self.powered_off: set[str] = set()

    def __getitem__(self, host: str) -> SimpleNamespace:
        return SimpleNamespace(is_on=host not in self.powered_off)

    def start(self, host: str, *arguments: str) -> FakeCommand:
        self.log.append(f"start {host}")
        return FakeCommand(self.log, host)

    def start_low_priority(self, host: str, *arguments: str) -> FakeCommand:
        self.log.append(f"start {host} with low priority")
        return FakeCommand(self.log, host)


@pytest.mark.parametrize("blocking", [True, False])
def test_on_a_real_control_plane_the_next_step_waits_for_every_status(blocking: bool) -> None:
    cluster = FakeCluster()
    statuses = StatusChecks(cluster, blocking)  # type: ignore[arg-type]
    statuses.start_round("after step 1")
    blocking_log = ["start master1", "start master2", "wait master1", "wait master2"]
    assert cluster.log == (
        blocking_log if blocking else ["start master1 with low priority", "start master2 with low priority"]
    )
    assert (
        statuses.collect_faults() == ["after step 1: status on master2: exit status 1"]
        and statuses.collect_faults() == []
    )


def test_a_host_with_a_pending_status_is_not_queried_again() -> None:
    cluster = FakeCluster()
    statuses = StatusChecks(cluster)  # type: ignore[arg-type]
    statuses.start_round("after step 1")
    statuses.start_round("after step 2")
    assert cluster.log == ["start master1 with low priority", "start master2 with low priority"]
    statuses.collect_faults()
    statuses.start_round("after step 3")
    assert cluster.log[-2:] == ["start master1 with low priority", "start master2 with low priority"]


def test_status_is_not_run_on_a_host_that_a_drill_has_powered_off() -> None:
    cluster = FakeCluster()
    cluster.powered_off = {"master2"}
    statuses = StatusChecks(cluster, blocking=True)  # type: ignore[arg-type]
    statuses.start_round("after step 1")
    assert (cluster.log, statuses.collect_faults()) == (["start master1", "wait master1"], [])


class HangingCommand(FakeCommand):
    def wait(self, seconds: float) -> CommandResult:
        raise TimeoutError


@pytest.mark.parametrize("hangs", [False, True], ids=["the machine was busy", "status hangs"])
def test_a_status_that_got_no_processor_time_is_retried(hangs: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = FakeCluster()
    cluster.planned_members = hosts(1)
    for method_name in ("start_low_priority", "start") if hangs else ("start_low_priority",):
        monkeypatch.setattr(cluster, method_name, lambda host, verb: HangingCommand([], host))
    statuses = StatusChecks(cluster)  # type: ignore[arg-type]
    statuses.start_round("after step 1")
    assert statuses.collect_faults() == ["after step 1: status on master1: timed out after 120 s"] * hangs
