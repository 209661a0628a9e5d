"""`rehearse --control-plane` with a mapping of members only."""

from __future__ import annotations

from pathlib import Path

from harness.scenario import hosts, make_scenario
from tests.support.rehearse_command import rehearse


def test_a_worker_without_an_endpoint_follows_and_certificates_are_narrowed(tmp_path: Path) -> None:
    """Use every option of the mapping on one host and one worker. No reference to an old address remains."""
    scenario = make_scenario(
        tmp_path, hosts(1), workers=[{"name": "worker1"}], certificates="narrow", objects="kubeadm"
    )
    run, _ = rehearse(scenario.folder, "--control-plane", "--endpoint", "none")
    assert run.control_plane and run.control_plane.lost_count == 0
    assert [(step.host, step.exit) for step in run.lines if step.what == "narrow"] == [("master1", 0)]
    assert [(step.what, step.exit) for step in run.lines if step.host == "worker1"] == [("preflight", 0), ("move", 0)]
    assert [lease.at_the_end for lease in run.control_plane.leases if lease.name == "worker1"] == [True]
    assert run.control_plane.left == ()
