"""A simulated cluster leaves nothing behind, however its process ends and whichever user started it."""

from __future__ import annotations

import os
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

PROGRAM = """
import os, sys, time
from pathlib import Path
sys.path.insert(0, {root!r})
from tests.support.example_hosts import three_masters
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
with SimulatedCluster(three_masters(), Path({etcd!r})) as bed:
    bed.wait_healthy()
    with bed.writer() as writer:
        bed["master1"].start(["sleep", "1000"])
        writer.wait_for(20)
        pids = [p.pid for p in bed.namespaces] + [h.etcd_pid() for h in bed.members] + [writer.process.pid]
        print(*pids, flush=True)
        if {how!r} == "stay":
            time.sleep(1000)
        if {how!r} == "raise":
            raise RuntimeError("as a test does")
"""


def begin(how: str, minor: str, user: User) -> tuple[subprocess.Popen[str], list[int]]:
    """Start PROGRAM. Return its process and the process IDs that it prints."""
    words = user.command(PROGRAM.format(root=str(user.root), etcd=str(user.etcd(minor)), how=how))
    process = subprocess.Popen(words, stdout=subprocess.PIPE, env=user.environment, text=True)
    assert process.stdout
    pids = [int(word) for word in process.stdout.readline().split()]
    assert len(pids) == 9
    return process, pids


def all_gone(pids: list[int]) -> bool:
    return all(wait_for_exit(pid, 5) for pid in pids)


@pytest.mark.parametrize(
    ("how", "number"), [("stay", signal.SIGKILL), ("stay", signal.SIGINT), ("raise", 0), ("end", 0)]
)
def test_nothing_is_left(how: str, number: int, etcd35: Path) -> None:
    mounts, interfaces = Path("/proc/mounts").read_text(), sorted(os.listdir("/sys/class/net"))
    process, pids = begin(how, etcd35.name, CURRENT_USER)
    with process:
        if number:
            process.send_signal(number)
        process.wait(20)
    assert all_gone(pids)
    assert Path("/proc/mounts").read_text() == mounts
    assert sorted(os.listdir("/sys/class/net")) == interfaces


def test_a_cluster_that_fails_to_start_leaves_nothing(etcd35: Path, tmp_path: Path) -> None:
    bed = SimulatedCluster(three_masters(), tmp_path)  # no etcd in there
    with pytest.raises(Refused, match="no etcd"), bed:
        pass
    assert bed.namespaces == []
    for tool in ("etcd", "etcdctl"):
        (tmp_path / tool).write_text("#!/bin/bash\necho broken >&2\nexit 1\n")
        (tmp_path / tool).chmod(0o755)
    with pytest.raises(RuntimeError, match="broken"), SimulatedCluster(three_masters(), tmp_path, bootstrap_timeout=1):
        pass
    assert bed.namespaces == []


def test_an_ordinary_user_can_start_a_simulated_cluster(each_etcd: Path) -> None:
    process, pids = begin("end", each_etcd.name, non_root_user())
    with process:
        assert process.wait(30) == 0
    time.sleep(0.1)
    assert all_gone(pids)
