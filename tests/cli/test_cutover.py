"""The commands that treat a cut-over differently."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.export.ansible import export_fleet
from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.change_reader import open_for_rehearsal
from tests.support.separate_etcd import SeparateCluster
from tests.support.topologies import TOPOLOGIES


def test_collect_writes_a_cutover_that_includes_external_etcd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    site = SeparateCluster()
    site.answer_ssh(monkeypatch)
    change, _ = load_validated_change(site.collect(tmp_path / "prod", options=("--cutover",)), None)
    assert {step.host for step in change.order if step.action == "replace"} == change.cluster.nodes.keys()


def test_a_cutover_is_neither_rehearsed_nor_exported(tmp_path: Path) -> None:
    folder = TOPOLOGIES["cut-over by hand"](tmp_path).folder
    with pytest.raises(Refused) as rehearsal:
        open_for_rehearsal(folder)
    with pytest.raises(Refused) as export:
        export_fleet([folder], tmp_path / "fleet")
    problems = (*rehearsal.value.problems, *export.value.problems)
    assert [problem.code for problem in problems] == ["cutover-not-rehearsed", "cutover-not-exported"]
