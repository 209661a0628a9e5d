"""`rehearse` runs every step of a move of the whole cluster on a kubeadm lab cluster."""

from __future__ import annotations

from pathlib import Path

from tests.support.rehearse_command import rehearse, render_cluster_move


def test_every_step_passes_on_the_lab(tmp_path: Path) -> None:
    change, folder = render_cluster_move(tmp_path)
    run, _ = rehearse(folder, "--control-plane")
    assert run.passed and run.control_plane and not run.control_plane.own_bytes
    assert {(step.host, step.what) for step in run.lines} == {(step.host, step.phase) for step in change.order}
    traffic = run.control_plane.traffic
    assert traffic and set(traffic.by_kind()) == {"pod", "service", "dns", "api", "nodeport"}
    assert all(path.attempts > path.failed for path in traffic.paths)
    assert traffic.restarted == ()
