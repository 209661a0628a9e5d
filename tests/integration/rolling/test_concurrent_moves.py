"""Two operators move two hosts at the same time."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.retries import apply_with_retries


@pytest.mark.slow
def test_simultaneous_moves_keep_quorum_and_a_failed_one_can_be_repeated(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.prepare_all()
        with simulation.writer() as writer:
            moves = [simulation.start(name, "apply", "move") for name in ("master1", "master2")]
            statuses = [move.wait(200).exit for move in moves]
            outputs = [move.text for move in moves]
            assert set(statuses) <= {0, 3, 5}, outputs  # Both moves may roll back.
            for name, status, output in zip(("master1", "master2"), statuses, outputs, strict=True):
                if status:
                    assert "runbook.sh: hint:" in output
                    apply_with_retries(simulation, name, "move")
            apply_with_retries(simulation, "master3", "move")
        assert {name: row[1:] for name, row in simulation.members("master2").items()} == simulation.urls("new")
        assert writer.largest_gap() < 1, "the cluster lost quorum"
        assert writer.lost() == []
