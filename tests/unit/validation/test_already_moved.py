"""Manifests that already have the new addresses, because the mapping is reversed or they were edited by hand."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.plan import plan
from etcd_renumber.rehearsal.control_plane.compatibility import find_incompatibilities
from etcd_renumber.rehearsal.control_plane.lab_plan import images_of
from etcd_renumber.rehearsal.simulated_rehearsal import validate_old_manifests
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.problem_matcher import Expected


def problems_after(tmp: Path, old: str, new: str, files: str, method: str = "rolling") -> list[Problem]:
    """Return the problems after `old` is replaced with `new` in these files of the example."""
    # host.txt would show that every host still has its old address.
    shutil.copytree(EXAMPLE, tmp / "e", ignore=shutil.ignore_patterns("host.txt"))
    for path in (tmp / "e").glob(files):
        path.write_text(path.read_text().replace(old, new))
    return validate_cluster(load(tmp / "e/mapping.yaml", method))


def test_manifests_that_were_all_edited_by_hand_need_bridge(tmp_path: Path) -> None:
    (problem,) = problems_after(tmp_path, "192.168.100.", "192.168.110.", "facts/*/manifests/*")
    assert problem == Expected("all-members-already-moved", hint="method: bridge")


def test_bridge_accepts_edited_manifests(tmp_path: Path) -> None:
    (problem,) = problems_after(tmp_path, "192.168.100.", "192.168.110.", "facts/*/manifests/*", "bridge")
    assert problem == Expected("all-manifests-already-edited", key="members", severity="note")


def test_a_reversed_mapping_is_refused(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    mapping = tmp_path / "e/mapping.yaml"
    mapping.write_text(re.sub(r"old: (\S+), new: ([^,}\s]+)", r"old: \2, new: \1", mapping.read_text()))
    errors = [p for p in validate_cluster(load(mapping)) if p.severity == "error"]
    assert errors == [Expected("all-members-already-moved", hint="swapped")]


def test_a_half_finished_change_can_continue(tmp_path: Path) -> None:
    problems = problems_after(tmp_path, "192.168.100.10", "192.168.110.10", "facts/master1/manifests/*")
    assert problems == [Expected("member-already-moved", key="master1", hint="method: bridge", severity="note")]


def test_a_test_cluster_is_not_bootstrapped_from_edited_manifests(tmp_path: Path) -> None:
    assert validate_old_manifests(plan(load(EXAMPLE / "mapping.yaml", "bridge"))) == []
    problems_after(tmp_path, "192.168.100.", "192.168.110.", "facts/*/manifests/*", "bridge")
    (problem,) = validate_old_manifests(plan(load(tmp_path / "e/mapping.yaml", "bridge")))
    assert problem.code == "rehearsal-of-moved-members" and "master1, master2, master3" in problem.fact and problem.hint


def test_a_test_cluster_is_not_bootstrapped_if_one_member_has_moved(tmp_path: Path) -> None:
    problems_after(tmp_path, "192.168.100.10", "192.168.110.10", "facts/master1/manifests/*")
    (problem,) = validate_old_manifests(plan(load(tmp_path / "e/mapping.yaml")))
    assert problem.code == "rehearsal-of-moved-members" and "master1" in problem.fact and "master2" not in problem.fact


def test_a_real_control_plane_gets_kubeadms_manifests_instead(tmp_path: Path) -> None:
    problems_after(tmp_path, "192.168.100.", "192.168.110.", "facts/*/manifests/*", "bridge")
    change = plan(load(tmp_path / "e/mapping.yaml", "bridge"))
    reasons = [
        reason
        for reason in find_incompatibilities(change, "1.20.9", images_of(change), {}, "3.4")
        if "already" in reason
    ]
    assert len(reasons) == 1 and reasons[0].endswith("(master1)")


def test_an_api_server_that_moved_before_etcd_is_reported_if_a_leader_is_needed(tmp_path: Path) -> None:
    """As after `kubeadm init phase control-plane` on a host whose address has changed."""
    (problem,) = problems_after(
        tmp_path / "a", "192.168.100.10", "192.168.110.10", "facts/master1/manifests/kube-apiserver.yaml"
    )
    assert problem == Expected(
        "apiserver-moved-before-etcd",
        "master1",
        "192.168.110.10",
        "192.168.100.10",
        hint="method: bridge",
        severity="warning",
    )
    files = "facts/master1/manifests/kube-apiserver.yaml"
    assert problems_after(tmp_path / "b", "192.168.100.10", "192.168.110.10", files, "bridge") == []


def test_only_the_last_member_on_its_old_address_moves(tmp_path: Path) -> None:
    """The other members were removed and joined again on new addresses, so they now stay."""
    shutil.copytree(EXAMPLE, tmp_path / "e")
    mapping = tmp_path / "e/mapping.yaml"
    for n in ("11", "12"):
        mapping.write_text(re.sub(rf"old: \S+, new: (\S+\.{n})\b", r"old: \1, stays: true", mapping.read_text()))
        for path in (tmp_path / "e/facts").glob("*/manifests/*"):
            path.write_text(path.read_text().replace(f"192.168.100.{n}", f"192.168.110.{n}"))
    cluster = load(mapping)
    assert [p for p in validate_cluster(cluster) if p.severity == "error"] == []
    change = plan(cluster)
    assert {line.host for line in change.order if line.phase == "move" or line.kind == "address"} == {"master1"}
    assert not any(m.changes for name in ("master2", "master3") for m in change.manifests[name])
