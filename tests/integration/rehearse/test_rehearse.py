"""Complete rehearsals from the command line on real etcd: their results, their reports and their cleanup."""

from __future__ import annotations

import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from etcd_renumber.cli.review import check_rehearsal
from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.rehearsal.lab.process import child_pids, wait_for_exit
from etcd_renumber.rehearsal.output_folder import SCRATCH
from etcd_renumber.reports.run_report import describe_test_cluster, rehearsal_verdict
from harness.scenario import hosts, make_scenario, manifests, render_scenario
from tests.support.browser import measure_layout
from tests.support.checksums import update_all_checksums
from tests.support.non_root_user import CURRENT_USER
from tests.support.rehearse_command import (
    RENDERED_EXAMPLE,
    edit_runbooks,
    interfaces_and_mounts,
    rehearse,
    rehearse_argv,
    steps_of,
)

# --- rehearsals that pass ---


@pytest.mark.slow
def test_the_example_passes_and_its_report_is_valid_until_a_byte_changes(tmp_path: Path) -> None:
    folder = tmp_path / "three-masters"
    shutil.copytree(RENDERED_EXAMPLE, folder, ignore=shutil.ignore_patterns("rehearsal", "evidence"))
    run, output = rehearse(folder)
    assert output.splitlines()[0] == rehearsal_verdict(run)
    assert len(output.splitlines()) == 2, "no progress is printed without a terminal"
    assert all(step.exit == 0 for step in run.lines)
    # The first move is rolled back and run again.
    order = open_change_folder(folder).order
    assert len(steps_of(run)) == len(order) + 2
    phase_runs = sum(step.kind == "phase" for step in order) + 2
    move_notes = [step.note for step in run.lines if (step.host, step.what) == ("master1", "move")]
    assert len(move_notes) == len(set(move_notes)) == 3 and move_notes[0] == "", "run, rolled back and run again"
    assert f"passed: {describe_test_cluster(run)}" in (folder / "rehearsal" / "REPORT.html").read_text()
    assert run.load and run.load.lost_count == 0 and run.load.back == () and run.load.gap < 5
    assert [member.id for member in run.after] == [member.id for member in run.before]
    assert [member.peer for member in run.after] == [f"https://192.168.110.{10 + n}:2380" for n in range(3)]
    for width, dark in ((390, False), (390, True), (1100, False)):
        layout, console = measure_layout(folder / "rehearsal" / "REPORT.html", tmp_path, width, dark)
        assert layout.content_width <= layout.width == width and layout.blocks == [phase_runs], (
            "one chart, with a block for every run of a phase"
        )
        assert console == []
        assert (brightness(layout.background) < 60 and brightness(layout.text) > 180) is dark
    assert check_rehearsal(last_rehearsal(folder), folder).code == "rehearsal-passed"
    with (folder / "RUNBOOK.md").open("a") as runbook:
        runbook.write("One more word.\n")
    update_all_checksums(folder)
    assert check_rehearsal(last_rehearsal(folder), folder).code == "rehearsal-outdated"


@pytest.mark.parametrize(
    ("image", "version"),
    [
        pytest.param("3.7.1-0", "3.7.", id="1.37"),
    ],
)
def test_current_kubeadm_manifests_pass_with_their_etcd_version(image: str, version: str, tmp_path: Path) -> None:
    flags = ("--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s")
    members = hosts(1)
    facts = {m.name: manifests(m, members, flags) for m in members}
    facts = {
        name: {file: text.replace("/etcd:mirrored", f"/etcd:{image}") for file, text in files.items()}
        for name, files in facts.items()
    }
    run, _ = rehearse(render_scenario(tmp_path, members, facts).folder)
    assert run.versions["etcd"].startswith(version)
    assert f"k8s.gcr.io/etcd:{image}" in run.versions["etcd"]


def brightness(colour: str) -> float:
    """Return the brightness, from 0 to 255, of a colour such as "rgb(1, 2, 3)"."""
    return sum(map(int, re.findall(r"\d+", colour)[:3])) / 3


@pytest.mark.slow
def test_a_bridge_after_a_crash_passes_for_an_ordinary_user_though_a_runbook_is_killed(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(3), version="3.5", method="bridge").folder
    run, _ = rehearse(folder, "--crash", "--fail", "master2:move:3", non_root=True)
    assert run.load and run.load.lost_count == 0 and run.cluster_ids[0] == run.cluster_ids[1]
    assert run.lines[0].kind == "event" and "killed" in run.lines[0].what
    statuses = [(step.exit, step.expected) for step in run.lines if (step.host, step.what) == ("master2", "move")]
    assert statuses == [(137, 137), (0, 0)]
    assert run.options == ("--fail master2:move:3", "--crash")


# --- rehearsals that fail ---


@pytest.mark.slow
def test_a_runbook_that_lacks_a_step_fails_and_the_report_names_the_place(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(1), version="3.5").folder
    edit_runbooks(folder, "  install_staged_certificates\n", "")
    run, output = rehearse(folder, expect=1)
    last = run.lines[-1]
    assert (last.line, last.host, last.exit, last.expected) == (2, "master1", 5, 0)
    assert "2, prepare on master1" in run.faults[0]
    assert run.faults[0] in output and run.faults[0] in (folder / "rehearsal" / "REPORT.md").read_text()
    assert run.lines[-1].what == "prepare", "nothing runs after it"
    assert check_rehearsal(run, folder).code == "rehearsal-failed"


def test_refusals_are_reported_for_every_host(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(2), version="3.5").folder
    edit_runbooks(folder, "require_ready() {\n", "require_ready() {\n  refuse 3\n")
    run, _ = rehearse(folder, expect=1)
    assert [(step.line, step.host, step.what, step.exit) for step in run.lines] == [
        (n, f"master{n}", "preflight", 3) for n in (1, 2)
    ]
    assert [re.findall(r"master\d", fault)[0] for fault in run.faults] == ["master1", "master2"]


# --- cleanup ---


def test_a_signal_leaves_nothing_running_and_the_next_rehearsal_removes_stale_files(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(1), version="3.5").folder
    before = interfaces_and_mounts()
    for signal_number, status, remaining in ((signal.SIGKILL, -signal.SIGKILL, [SCRATCH]), (signal.SIGINT, 130, [])):
        process = subprocess.Popen(
            rehearse_argv(folder), stderr=subprocess.PIPE, env=CURRENT_USER.environment, text=True
        )
        with process:
            pids = wait_for_descendants(process.pid)
            process.send_signal(signal_number)
            process.wait(30)
        assert process.returncode == status
        assert all(wait_for_exit(pid, 5) for pid in pids)
        results_folder = folder / "rehearsal"
        assert [p.name for p in results_folder.iterdir()] == remaining if remaining else not results_folder.exists()
        assert interfaces_and_mounts() == before


def wait_for_descendants(pid: int) -> set[int]:
    """Return the processes of a rehearsal, as soon as a runbook is among them."""
    deadline = time.monotonic() + 90
    while time.monotonic() < deadline:
        descendants, new = set(), {pid}
        while new := {child for parent in new for child in child_pids(parent)} - descendants:
            descendants |= new
        if any(
            b"runbook.sh" in Path(f"/proc/{p}/cmdline").read_bytes() for p in descendants if Path(f"/proc/{p}").exists()
        ):
            return descendants
        time.sleep(0.05)
    pytest.fail("no runbook was run")
