"""Two operators move two hosts at the same time."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.retries import apply_with_retries


@pytest.mark.slow
def test_simultaneous_moves_keep_quorum_and_a_failed_one_can_be_repeated(
    tmp_path: Path,
) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.prepare_all()
        with rig.writer() as writer:
            both = [rig.start(name, "apply", "move") for name in ("master1", "master2")]
            exits = [run.wait(200).exit for run in both]
            texts = [run.text for run in both]
            assert set(exits) <= {0, 3, 5}, texts  # both may go back
            for name, code, text in zip(("master1", "master2"), exits, texts, strict=True):
                if code:
                    assert "runbook.sh: hint:" in text
                    apply_with_retries(rig, name, "move")
            apply_with_retries(rig, "master3", "move")
        assert {n: m[1:] for n, m in rig.members("master2").items()} == rig.urls("new")
        assert writer.largest_gap() < 1, "nobody ever lost quorum"
        assert writer.lost() == []
