"""Rehearsals of other cluster topologies, and with faults that the change does not cause."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from harness.scenario import Host, hosts, make_scenario
from tests.support.non_root_user import CURRENT_USER
from tests.support.rehearse_command import edit_runbooks, rehearse, rehearse_argv, steps_of


@dataclass(frozen=True)
class Case:
    """A change folder, and the arguments of `rehearse`."""

    version: str
    method: str
    words: tuple[str, ...] = ()
    ordinary: bool = False
    members: tuple[Host, ...] = tuple(hosts(3))
    addresses: str = "both"


MORE = {
    "rolling, 3.3": Case("3.3", "rolling"),
    "rolling, 3.5, ordinary user": Case("3.5", "rolling", ordinary=True),
    "rolling, addresses replaced": Case("3.5", "rolling", addresses="replace"),
    "rolling, the move killed half-way": Case("3.5", "rolling", ("--fail", "master1:move:4")),
    "rolling, another member down": Case("3.5", "rolling", ("--fail", "master3:down")),
    "rolling, five members": Case("3.5", "rolling", members=tuple(hosts(5))),
    "rolling, IPv6": Case("3.5", "rolling", members=tuple(hosts(3, "fd00:a::{}", "fd00:b::{}"))),
    "bridge, 3.4": Case("3.4", "bridge"),
    "bridge, another member down": Case("3.4", "bridge", ("--crash", "--fail", "master3:down")),
    "restore, 3.3": Case("3.3", "restore"),
    "restore, 3.4, ordinary user": Case("3.4", "restore", ordinary=True),
    "rolling, 3.6": Case("3.6", "rolling"),
    "bridge, 3.7": Case("3.7", "bridge", ("--crash",)),
    "restore, 3.7, ordinary user": Case("3.7", "restore", ordinary=True),
    "restore, another member down": Case("3.5", "restore", ("--fail", "master3:down")),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", MORE)
def test_the_rehearsal_passes(name: str, tmp_path: Path) -> None:
    case = MORE[name]
    mapping = (
        {"method": case.method, "addresses": case.addresses} if case.method == "rolling" else {"method": case.method}
    )
    folder = make_scenario(tmp_path, list(case.members), version=case.version, **mapping).folder
    run, _ = rehearse(folder, *case.words, non_root=case.ordinary)
    assert run.load and run.load.lost_count == 0
    ids = {s.name: s.id for s in run.before} == {s.name: s.id for s in run.after}
    assert ids is (case.method != "restore")


@pytest.mark.slow
def test_a_restore_after_a_crash_passes_and_reports_its_lost_writes(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(3), version="3.5", method="restore", accept_loss=True).folder
    subprocess.run(rehearse_argv(folder, "--crash"), capture_output=True, env=CURRENT_USER.environment, check=False)
    run = last_rehearsal(folder)
    assert run is not None and run.load is not None
    assert [f for f in run.faults if not f.startswith(f"{run.load.lost_count} acknowledged ")] == []
    assert bool(run.faults) is (run.load.lost_count > 0)
    assert "reopen" in [line[2] for line in steps_of(run)]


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
def test_a_rehearsal_can_start_from_a_snapshot(tmp_path: Path, etcd35: Path) -> None:
    folder = make_scenario(tmp_path, hosts(3), version="3.5").folder
    run, _ = rehearse(folder, "--snapshot", str(saved(etcd35, tmp_path)))
    assert run.options == ("--snapshot mine.db",)
    assert any("mine.db" in text for text in run.assumed)


def saved(etcd: Path, tmp: Path) -> Path:
    """Save a snapshot of a separate etcd, as a user would supply it."""
    urls = ("http://127.0.0.1:23790", "http://127.0.0.1:23800")
    words = [f"--data-dir={tmp}/data", f"--listen-client-urls={urls[0]}", f"--advertise-client-urls={urls[0]}"]
    words += [f"--listen-peer-urls={urls[1]}", f"--initial-advertise-peer-urls={urls[1]}"]
    words += [f"--initial-cluster=default={urls[1]}"]
    ctl = [str(etcd / "etcdctl"), f"--endpoints={urls[0]}"]
    with subprocess.Popen([etcd / "etcd", *words], stderr=subprocess.DEVNULL) as process:
        try:
            subprocess.run([*ctl, "put", "mine", "1", "--dial-timeout=20s"], check=True, capture_output=True)
            subprocess.run([*ctl, "snapshot", "save", str(tmp / "mine.db")], check=True, capture_output=True)
        finally:
            process.kill()
    return tmp / "mine.db"
