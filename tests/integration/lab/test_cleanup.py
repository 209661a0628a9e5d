"""A simulated cluster leaves nothing behind, however its process ends and whichever user started it."""

from __future__ import annotations

import signal
import subprocess
import time
from pathlib import Path

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.lab.process import wait_for_exit
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from tests.support.example_hosts import three_masters
from tests.support.non_root_user import CURRENT_USER, User, non_root_user
from tests.support.rehearse_command import interfaces_and_mounts

PROGRAM = """
import os, sys, time
from pathlib import Path
sys.path.insert(0, {root!r})
from tests.support.example_hosts import three_masters
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
with SimulatedCluster(three_masters(), Path({etcd!r})) as lab:
    lab.wait_healthy()
    with lab.writer() as writer:
        lab["master1"].start(["sleep", "1000"])
        writer.wait_for(20)
        pids = [p.pid for p in lab.namespaces] + [h.etcd_pid() for h in lab.members] + [writer.process.pid]
        print(*pids, flush=True)
        if {ending!r} == "stay":
            time.sleep(1000)
        if {ending!r} == "raise":
            raise RuntimeError("as a test does")
"""


def start_program(ending: str, minor: str, user: User) -> tuple[subprocess.Popen[str], list[int]]:
    """Start PROGRAM. Return its process and the process IDs that it prints."""
    command = user.command(PROGRAM.format(root=str(user.root), etcd=str(user.etcd(minor)), ending=ending))
    process = subprocess.Popen(command, stdout=subprocess.PIPE, env=user.environment, text=True)
    assert process.stdout
    pids = [int(pid) for pid in process.stdout.readline().split()]
    assert len(pids) == 9
    return process, pids


def have_all_exited(pids: list[int]) -> bool:
    return all(wait_for_exit(pid, 5) for pid in pids)


@pytest.mark.parametrize(
    ("ending", "signal_number"), [("stay", signal.SIGKILL), ("stay", signal.SIGINT), ("raise", 0), ("end", 0)]
)
def test_nothing_is_left(ending: str, signal_number: int, etcd35: Path) -> None:
    before = interfaces_and_mounts()
    process, pids = start_program(ending, etcd35.name, CURRENT_USER)
    with process:
        if signal_number:
            process.send_signal(signal_number)
        process.wait(20)
    assert have_all_exited(pids)
    assert interfaces_and_mounts() == before


def test_a_cluster_that_fails_to_start_leaves_nothing(etcd35: Path, tmp_path: Path) -> None:
    lab = SimulatedCluster(three_masters(), tmp_path)  # This directory contains no etcd.
    with pytest.raises(Refused, match="no etcd"), lab:
        pass
    assert lab.namespaces == []
    for tool in ("etcd", "etcdctl"):
        (tmp_path / tool).write_text("#!/bin/bash\necho broken >&2\nexit 1\n")
        (tmp_path / tool).chmod(0o755)
    broken_lab = SimulatedCluster(three_masters(), tmp_path, bootstrap_timeout=1)
    with pytest.raises(RuntimeError, match="broken"), broken_lab:
        pass
    assert broken_lab.namespaces == []


@pytest.mark.parametrize("each_etcd", ["3.5"], indirect=True)
def test_an_ordinary_user_can_start_a_simulated_cluster(each_etcd: Path) -> None:
    process, pids = start_program("end", each_etcd.name, non_root_user())
    with process:
        assert process.wait(30) == 0
    time.sleep(0.1)
    assert have_all_exited(pids)
