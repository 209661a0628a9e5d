"""The fake kubelet has the behaviour and the delays that were observed on a real one."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from tests.support.example_hosts import three_masters

MANIFESTS = "/etc/kubernetes/manifests"
SCHEDULER = f"{MANIFESTS}/kube-scheduler.yaml"
# Seconds that a real kubelet took. They are not imported from the fake, so that a change of the fake fails here.
# Kubernetes 1.36.2, from an edit of a manifest to the new process: the shortest and the longest time.
REAL_RESTART_AFTER_EDIT = (11.7, 12.2)
# Kubernetes 1.37.2, from the start of kubelet to its first static pod.
REAL_FIRST_POD_WITHOUT_API = 1.1
REAL_FIRST_POD_WITH_API = 2.2


@pytest.fixture(scope="module")
def host(etcd35: Path) -> Iterator[LabHost]:
    """Provide one member with a placeholder for kube-scheduler, which most of these tests observe."""
    spec = three_masters()[0]
    manifests = {name: text for name, text in spec.manifests.items() if name in ("etcd.yaml", "kube-scheduler.yaml")}
    with SimulatedCluster([replace(spec, manifests=manifests)], etcd35) as lab:
        lab.wait_healthy()
        yield lab["master1"]


@contextmanager
def listening(host: LabHost, port: int = 6443) -> Iterator[None]:
    """Listen on this port of the host. The fake kubelet treats an open port as a running API server."""
    program = "import socket, time; s = socket.create_server(('', int(__import__('sys').argv[1]))); time.sleep(1000)"
    with subprocess.Popen([*host.namespaces.enter("net"), sys.executable, "-c", program, str(port)]) as process:
        try:
            host.wait_for(lambda: f":{port} " in host.run_or_fail(["ss", "-Hltn"]), 5, "the port is open")
            yield
        finally:
            process.kill()


def wait_for_scheduler(host: LabHost, seconds: float = 3, other_than: int = 0) -> int:
    """Wait for a scheduler process other than `other_than`, and return its ID."""
    host.wait_for(
        lambda: [pid for pid in host.processes("kube-scheduler") if pid != other_than] != [], seconds, "a scheduler"
    )
    return next(pid for pid in host.processes("kube-scheduler") if pid != other_than)


def test_removing_and_restoring_a_manifest_stops_and_starts_its_process_at_once(host: LabHost) -> None:
    wait_for_scheduler(host)
    host.run_or_fail(["mv", SCHEDULER, "/root/aside.yaml"])
    host.wait_for(lambda: host.processes("kube-scheduler") == [], 1, "the scheduler has stopped")
    time.sleep(2)
    assert host.processes("kube-scheduler") == []
    host.run_or_fail(["mv", "/root/aside.yaml", SCHEDULER])
    assert wait_for_scheduler(host, 1.5)


def test_a_killed_process_is_restarted_with_backoff(host: LabHost) -> None:
    first = wait_for_scheduler(host)
    os.kill(first, signal.SIGKILL)
    second = wait_for_scheduler(host, 2, other_than=first)
    os.kill(second, signal.SIGKILL)
    time.sleep(2)
    assert host.processes("kube-scheduler") == []
    host.run_or_fail(["mv", SCHEDULER, "/root/aside.yaml"])
    time.sleep(0.5)
    host.run_or_fail(["mv", "/root/aside.yaml", SCHEDULER])
    wait_for_scheduler(host, 2)


def test_an_edit_in_place_stops_at_once_and_starts_after_twelve_seconds(host: LabHost) -> None:
    before, text = wait_for_scheduler(host), host.read_text(SCHEDULER)
    host.write_text(SCHEDULER, text.replace("--leader-elect=true", "--leader-elect=false"))
    began = time.monotonic()
    after = wait_for_scheduler(host, 14, other_than=before)
    shortest, longest = REAL_RESTART_AFTER_EDIT
    assert shortest - 0.2 < time.monotonic() - began < longest + 1.3
    assert b"--leader-elect=false\0" in Path(f"/proc/{after}/cmdline").read_bytes()


def test_dot_files_and_incomplete_manifests_are_ignored(host: LabHost) -> None:
    before = wait_for_scheduler(host)
    host.run_or_fail(["cp", SCHEDULER, f"{MANIFESTS}/.kube-scheduler.yaml"])
    host.path(f"{MANIFESTS}/half.yaml").write_text("apiVersion: v1\nmetadata: {na")
    time.sleep(0.5)
    assert host.processes("kube-scheduler") == [before]
    host.run_or_fail(["rm", f"{MANIFESTS}/half.yaml", f"{MANIFESTS}/.kube-scheduler.yaml"])


def test_pods_outlive_kubelet_and_are_taken_over(host: LabHost) -> None:
    scheduler, etcd = wait_for_scheduler(host), host.etcd_pid()
    host.stop_kubelet()
    assert host.processes("kubelet") == []
    assert (wait_for_scheduler(host), host.etcd_pid()) == (scheduler, etcd)
    os.kill(scheduler, signal.SIGKILL)
    time.sleep(1)
    assert host.processes("kube-scheduler") == []
    host.start_kubelet()
    assert wait_for_scheduler(host, 3) != scheduler
    assert host.etcd_pid() == etcd


@pytest.mark.parametrize("api_answers", [False, True])
def test_the_first_pod_starts_later_if_an_api_server_answers(host: LabHost, api_answers: bool) -> None:
    wait_for_scheduler(host)
    host.stop_kubelet()
    for pid in host.processes("kube-scheduler"):
        os.kill(pid, signal.SIGTERM)
    with listening(host) if api_answers else nullcontext():
        began = time.monotonic()
        host.start_kubelet()
        wait_for_scheduler(host, 4)
        seconds = time.monotonic() - began
    minimum = REAL_FIRST_POD_WITH_API if api_answers else REAL_FIRST_POD_WITHOUT_API
    assert minimum <= seconds < minimum + 2
    assert host.kubelet_log().splitlines()[-1].endswith(f"first static pod after {minimum:g} s")


def test_a_process_of_an_older_manifest_runs_beside_the_new_one_until_the_api_answers(host: LabHost) -> None:
    before, text = wait_for_scheduler(host), host.read_text(SCHEDULER)
    host.stop_kubelet()
    host.write_text(SCHEDULER, text + "# changed\n", 0o600)
    host.start_kubelet()
    after = wait_for_scheduler(host, 4, other_than=before)
    time.sleep(2)
    assert host.processes("kube-scheduler") == sorted([before, after])
    with listening(host):
        host.wait_for(lambda: host.processes("kube-scheduler") == [after], 5, "the older scheduler has stopped")


def test_a_second_file_of_the_same_pod_replaces_it(host: LabHost) -> None:
    before = wait_for_scheduler(host)
    host.run_or_fail(["cp", SCHEDULER, f"{SCHEDULER}.bak"])
    after = wait_for_scheduler(host, 3, other_than=before)
    host.wait_for(lambda: host.processes("kube-scheduler") == [after], 3, "one scheduler")
    host.run_or_fail(["rm", f"{SCHEDULER}.bak"])
    host.wait_for(lambda: host.processes("kube-scheduler") == [], 2, "the scheduler has stopped")
    time.sleep(1)
    assert host.processes("kube-scheduler") == []


def test_a_host_that_lost_its_power_comes_back_with_its_data(host: LabHost) -> None:
    assert host.etcdctl("put", "key", "value").exit == 0
    host.down()
    assert [host.processes(name) for name in ("etcd", "kubelet", "kube-scheduler")] == [[], [], []]
    host.up()
    host.wait_for(host.healthy, 20, "healthy")
    assert host.etcdctl("get", "key").out == "key\nvalue\n"
