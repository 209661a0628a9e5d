"""The plan of a restore: its order, its page, and the clusters that `plan` refuses."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.validation.change_methods import check_restore
from harness.scenario import hosts, make_scenario, manifests, render_scenario
from tests.support.problem_matcher import Expected


def test_the_script_names_the_files_and_addresses_that_it_changes(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(3), version="3.5", method="restore").host_folder("master1")
    script = (folder / "runbook.sh").read_text()
    for value in ("192.168.100.10", "192.168.110.10", "/var/lib/etcd", "manifests.stopped/etcd.yaml", "etcd/peer.crt"):
        assert value in script


def test_no_manual_step_prolongs_the_outage(tmp_path: Path) -> None:
    phases = [line.phase for line in make_scenario(tmp_path, hosts(3), method="restore").change.order if line.phase]
    assert phases.index("check-balancers") < phases.index("quiesce")
    assert set(phases[phases.index("quiesce") : phases.index("reopen")]) == {"quiesce", "restore"}


@pytest.mark.parametrize(("size", "expected"), [(1, "lost"), (4, "3 of the 4"), (5, "3 of the 5")])
def test_the_page_starts_with_the_methods_that_lose_no_data(size: int, expected: str, tmp_path: Path) -> None:
    page = (make_scenario(tmp_path, hosts(size), method="restore").folder / "RUNBOOK.md").read_text()
    introduction = page[: page.index("| | |")]
    assert expected in introduction and "`bash reconnect.sh on`" in introduction and "`method: rolling`" in introduction
    assert "3.5.26" in page


def test_renamed_pods_are_refused_but_a_separate_wal_directory_is_not(tmp_path: Path) -> None:
    members = hosts(3)
    facts = {m.name: manifests(m, members, ("--wal-dir=/wal",) if m.name == "master1" else ()) for m in members}
    facts["master2"]["api.yaml"] = facts["master2"].pop("kube-apiserver.yaml")
    cluster = render_scenario(tmp_path, members, facts).change.cluster  # rolling accepts both
    assert list(check_restore(cluster)) == [Expected("restore-nonstandard-pod", "api.yaml", "kube-apiserver")]
