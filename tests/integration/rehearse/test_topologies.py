"""Rehearsals with a snapshot, and with faults that the change does not cause."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from harness.scenario import hosts, make_scenario
from tests.support.non_root_user import CURRENT_USER
from tests.support.rehearse_command import edit_runbooks, rehearse, rehearse_argv, steps_of


@pytest.mark.slow
def test_a_restore_after_a_crash_passes_and_reports_its_lost_writes(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(3), version="3.5", method="restore", accept_loss=True).folder
    subprocess.run(rehearse_argv(folder, "--crash"), capture_output=True, env=CURRENT_USER.environment, check=False)
    run = last_rehearsal(folder)
    assert run is not None and run.load is not None
    assert [fault for fault in run.faults if not fault.startswith(f"{run.load.lost_count} acknowledged ")] == []
    assert bool(run.faults) is (run.load.lost_count > 0)
    assert "reopen" in [phase for _, _, phase in steps_of(run)]


@pytest.mark.slow
def test_the_rehearsal_detects_a_fault_that_the_runbook_misses(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(1), version="3.5").folder
    edit_runbooks(
        folder,
        "  show_ticket\n",
        '  printf "#" >>"$MANIFESTS/kube-apiserver.yaml"\n  show_ticket\n',
    )
    run, _ = rehearse(folder, expect=1)
    assert any("kube-apiserver.yaml" in fault for fault in run.faults), run.faults


@pytest.mark.slow
def test_a_rehearsal_can_start_from_a_snapshot_and_stop_a_member(tmp_path: Path, etcd35: Path) -> None:
    folder = make_scenario(tmp_path, hosts(3), version="3.5").folder
    run, _ = rehearse(folder, "--snapshot", str(save_snapshot(etcd35, tmp_path)), "--fail", "master3:down")
    assert set(run.options) == {"--snapshot mine.db", "--fail master3:down"}
    assert run.load and run.load.lost_count == 0
    assert any("mine.db" in text for text in run.assumed)


def save_snapshot(etcd: Path, tmp: Path) -> Path:
    """Save a snapshot of a separate etcd, as a user would supply it."""
    urls = ("http://127.0.0.1:23790", "http://127.0.0.1:23800")
    arguments = [f"--data-dir={tmp}/data", f"--listen-client-urls={urls[0]}", f"--advertise-client-urls={urls[0]}"]
    arguments += [f"--listen-peer-urls={urls[1]}", f"--initial-advertise-peer-urls={urls[1]}"]
    arguments += [f"--initial-cluster=default={urls[1]}"]
    etcdctl = [str(etcd / "etcdctl"), f"--endpoints={urls[0]}"]
    with subprocess.Popen([etcd / "etcd", *arguments], stderr=subprocess.DEVNULL) as process:
        try:
            subprocess.run([*etcdctl, "put", "mine", "1", "--dial-timeout=20s"], check=True, capture_output=True)
            subprocess.run([*etcdctl, "snapshot", "save", str(tmp / "mine.db")], check=True, capture_output=True)
        finally:
            process.kill()
    return tmp / "mine.db"
