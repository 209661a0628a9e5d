"""Complete runs of `rehearse --control-plane` on a real control plane."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from harness.scenario import hosts, make_scenario
from tests.support.external_etcd import external_etcd_scenario
from tests.support.non_root_user import CURRENT_USER
from tests.support.rehearse_command import RENDERED_EXAMPLE, interfaces_and_mounts, rehearse_argv


def test_the_example_passes_on_a_real_control_plane(tmp_path: Path) -> None:
    folder = tmp_path / "three-masters"
    shutil.copytree(RENDERED_EXAMPLE, folder, ignore=shutil.ignore_patterns("rehearsal", "evidence"))
    before = interfaces_and_mounts()
    argv = rehearse_argv(folder, "--control-plane")
    result = subprocess.run(argv, capture_output=True, text=True, env=CURRENT_USER.environment, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    assert interfaces_and_mounts() == before
    run = last_rehearsal(folder)
    assert run and run.passed and run.control_plane and run.load
    assert run.control_plane.kubernetes == "1.20.3" and run.control_plane.own_bytes
    assert run.control_plane.lost_count == run.load.lost_count == 0
    assert [host.internal_ip for host in run.control_plane.hosts] == [f"192.168.110.{10 + n}" for n in range(3)]
    assert all(lease.at_the_end for lease in run.control_plane.leases)
    assert all(step.exit == 0 for step in run.lines)
    traffic = run.control_plane.traffic
    assert traffic and set(traffic.by_kind()) == {"pod", "service", "dns", "api", "nodeport"}
    assert all(path.attempts > path.failed for path in traffic.paths)
    assert traffic.restarted == ()


def test_a_worker_without_an_endpoint_follows_and_certificates_are_narrowed(tmp_path: Path) -> None:
    """Use every option of the mapping on one host and one worker. No reference to an old address remains."""
    scenario = make_scenario(
        tmp_path, hosts(1), workers=[{"name": "worker1"}], certificates="narrow", objects="kubeadm"
    )
    argv = rehearse_argv(scenario.folder, "--control-plane", "--endpoint", "none")
    result = subprocess.run(argv, capture_output=True, text=True, env=CURRENT_USER.environment, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    run = last_rehearsal(scenario.folder)
    assert run and run.passed and run.control_plane and run.control_plane.lost_count == 0
    assert [(step.host, step.exit) for step in run.lines if step.what == "narrow"] == [("master1", 0)]
    assert [(step.what, step.exit) for step in run.lines if step.host == "worker1"] == [("preflight", 0), ("move", 0)]
    assert [lease.at_the_end for lease in run.control_plane.leases if lease.name == "worker1"] == [True]
    assert run.control_plane.left == ()


def test_external_etcd_is_rehearsed_with_member_and_api_server_hosts(tmp_path: Path) -> None:
    """Only the members move, and only their certificates keep the old addresses."""
    folder = external_etcd_scenario(tmp_path).folder
    argv = rehearse_argv(folder, "--control-plane", "--fail", "etcd2:move:4", "--fail", "etcd3:down")
    result = subprocess.run(argv, capture_output=True, text=True, env=CURRENT_USER.environment, check=False)
    print(result.stdout, (folder / "rehearsal" / "REPORT.md").read_text(), sep="\n")
    assert result.returncode == 0, result.stdout + result.stderr
    run = last_rehearsal(folder)
    assert run and run.passed and run.control_plane and run.load
    assert run.control_plane.lost_count == run.load.lost_count == 0
    assert [host.name for host in run.control_plane.hosts] == ["etcd1", "etcd2", "etcd3", "master1", "master2"]
    assert [host.runs for host in run.control_plane.hosts] == [("etcd",)] * 3 + [("api",)] * 2
    assert all(
        bool(host.etcd) == ("etcd" in host.runs) and bool(host.api) == ("api" in host.runs)
        for host in run.control_plane.hosts
    )
    assert {step.host for step in run.lines if step.what in ("widen", "switch")} == {"master1", "master2"}
    remaining = [text for text in run.control_plane.left if ": certificate " not in text]
    assert remaining == []
