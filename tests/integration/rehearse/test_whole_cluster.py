"""How `rehearse` selects the steps of a move of the whole cluster, and how it runs them on fakes."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.rehearsal.control_plane import cluster_move, lab_plan
from etcd_renumber.rehearsal.etcd_steps import describe_steps, reduce_to_etcd_steps, skipped_steps
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from etcd_renumber.validation.validator import validate_cluster
from tests.support.cluster_facts import write_cluster
from tests.support.cluster_moves import only_workers_in_their_subnet
from tests.support.rehearse_command import rehearse, render_cluster_move
from tests.support.whole_cluster import plan_complete_move


def lab_spec_of(change: Change) -> ClusterSpec:
    return cluster_move.with_moving_vip(ClusterSpec(nodes=lab_plan.nodes(change), workers=lab_plan.workers(change)))


@pytest.mark.slow
@pytest.mark.parametrize("host_network", ["auto", "manual"])
def test_fakes_run_the_steps_of_etcd_and_all_others_are_listed(tmp_path: Path, host_network: str) -> None:
    change = plan_complete_move(tmp_path, host_network=host_network)
    etcd_change = reduce_to_etcd_steps(change)
    assert [(step.phase or step.action, step.host) for step in etcd_change.order] == [
        (name, f"master{number}") for name in ("prepare", "add", "move", "remove") for number in (1, 2, 3)
    ]
    skipped = skipped_steps(change, etcd_change)
    assert len(change.order) - len(skipped) == (6 if host_network == "auto" else 12)
    assert describe_steps(skipped).startswith("preflight (1-5), ")


def test_a_move_of_workers_alone_cannot_be_rehearsed_on_fakes(tmp_path: Path) -> None:
    with pytest.raises(Refused) as refused:
        reduce_to_etcd_steps(only_workers_in_their_subnet(tmp_path))
    assert [problem.code for problem in refused.value.problems] == ["nothing-to-rehearse"]


def test_the_labs_mapping_gives_the_same_steps_on_facts_like_the_labs(tmp_path: Path) -> None:
    path = write_cluster(tmp_path)
    change = plan(load(path))
    path.write_text(yaml.safe_dump(cluster_move.lab_mapping(change, lab_spec_of(change))))
    cluster = load(path)
    assert [problem for problem in validate_cluster(cluster) if problem.severity == "error"] == []
    assert plan(cluster).order == change.order and cluster.mapping.api_address == change.cluster.mapping.api_address


def test_the_new_vip_is_free_if_the_nodes_stay_in_their_subnet(tmp_path: Path) -> None:
    change = only_workers_in_their_subnet(tmp_path)
    mapping = cluster_move.lab_mapping(change, lab_spec_of(change))
    assert mapping["api_address"] == {"old": "192.168.100.5", "new": "192.168.100.6"} and "networks" not in mapping


def test_steps_that_the_lab_lacks_are_named(tmp_path: Path) -> None:
    change = plan_complete_move(tmp_path)
    lab_change = replace(change, order=tuple(step for step in change.order if step.phase != "open-endpoint"))
    (added,) = set(cluster_move.differences(change, lab_change)) - set(cluster_move.differences(change, change))
    assert added.endswith(": open-endpoint")


@pytest.mark.slow
def test_the_steps_of_etcd_pass_on_fakes(tmp_path: Path) -> None:
    change, folder = render_cluster_move(tmp_path)
    run, _ = rehearse(folder)
    assert run.passed and {step.what for step in run.lines} == {"prepare", "add", "move", "remove"}
    assert run.skipped_steps == len(change.order) - 6
    assert run.assumed[0] in (folder / "rehearsal/REPORT.md").read_text()
