"""restore on paper: how long its script is, what its page says first, and which clusters `plan` refuses."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.planning.checks.restore import restore_rules
from tests.expected import Expected
from tests.scenario import hosts, manifests, rendered, scenario


def test_the_script_of_three_members_is_short_enough_to_be_read(tmp_path: Path) -> None:
    folder = scenario(tmp_path, hosts(3), version="3.5", method="restore").host_folder("master1")
    assert len((folder / "runbook.sh").read_text().splitlines()) <= 650
    assert len((folder / "check.sh").read_text().splitlines()) <= 250


@pytest.mark.parametrize(
    ("size", "words"), [(1, "the data of 1 of 1 host is lost"), (5, "the data of 3 of 5 hosts is lost")]
)
def test_the_page_says_first_when_another_way_loses_nothing(size: int, words: str, tmp_path: Path) -> None:
    page = (scenario(tmp_path, hosts(size), method="restore").folder / "RUNBOOK.md").read_text()
    first = page[: page.index("| | |")]
    assert words in first and "`bash reconnect.sh on`" in first and "`method: rolling`" in first
    assert "first 3.5.26 or later on every member" in page


def test_a_write_ahead_log_elsewhere_and_pods_of_other_names_are_refused(tmp_path: Path) -> None:
    members = hosts(3)
    facts = {m.name: manifests(m, members, ("--wal-dir=/wal",) if m.name == "master1" else ()) for m in members}
    facts["master2"]["api.yaml"] = facts["master2"].pop("kube-apiserver.yaml")
    cluster = rendered(tmp_path, members, facts).change.cluster  # rolling takes all of them
    found = list(restore_rules(cluster))
    assert found == [
        Expected("restore-with-wal-dir", "/wal"),
        Expected("restore-nonstandard-pod", "api.yaml", "kube-apiserver"),
    ]
