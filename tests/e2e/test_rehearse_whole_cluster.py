"""`rehearse` runs every step of a move of the whole cluster on a kubeadm lab cluster."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Change
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from tests.support.cluster_facts import write_cluster
from tests.support.rehearse_command import rehearse


def render_cluster_move(tmp: Path) -> tuple[Change, Path]:
    change = plan(load(write_cluster(tmp)))
    write_folder(tmp / "out/prod", render(change), change.digest)
    return change, tmp / "out/prod"


def test_every_step_passes_on_the_lab(tmp_path: Path) -> None:
    change, folder = render_cluster_move(tmp_path)
    run, _ = rehearse(folder, "--control-plane")
    assert run.passed and run.control_plane and not run.control_plane.own_bytes
    assert {(step.host, step.what) for step in run.lines} == {(step.host, step.phase) for step in change.order}
