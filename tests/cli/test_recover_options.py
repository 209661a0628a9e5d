"""`recover` passes --allow-reference and --confirm on to run.sh."""

from __future__ import annotations

import os
import shlex
import subprocess
from itertools import pairwise
from pathlib import Path

import pytest

from etcd_renumber.recovery.folders import read_recovery
from tests.support.fake_recovery import MASTER, FakeEnvironment, fake_environment, workers_cut_off
from tests.support.moved_cluster import MovedCluster, recovered


@pytest.fixture
def environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeEnvironment:
    return fake_environment(tmp_path, monkeypatch)


def values_of(option: str, command: list[str]) -> list[str]:
    return [value for name, value in pairwise(command) if name == option]


def test_each_recovery_gets_the_references_and_its_own_step_number(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(), workers_cut_off("worker1"), recovered()]
    references = ["pod:lab/a", "connection:curl"]
    options = [f"--allow-reference={reference}" for reference in references]
    assert environment.recover("--yes", "--confirm=verify-cluster", *options) == 0
    assert len(environment.folders) == 2
    for command in environment.commands:
        assert set(references) <= set(values_of("--allow-reference", command))
        assert values_of("--confirm", command) == [str(read_recovery(Path(command[1]).parent).last_step)]


def test_a_number_goes_only_to_the_recovery_that_has_stopped_there(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(), workers_cut_off("worker1"), recovered()]
    environment.statuses = [0, 0, 3]
    assert environment.recover("--yes") == 1
    assert not any("--confirm" in command for command in environment.commands)
    step = str(read_recovery(environment.folders[0]).last_step)
    assert environment.recover("--yes", f"--confirm={step}") == 0
    assert [values_of("--confirm", command) for command in environment.commands[-2:]] == [[step], []]


def test_run_sh_accepts_the_options_that_render_only_prints(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster()]
    assert environment.recover(MASTER, "--render-only", "--confirm=verify-cluster", "--allow-reference=hosts") == 0
    command = shlex.split(environment.output[environment.output.rindex("bash ") :])
    assert {"--confirm", "--allow-reference"} <= set(command)
    # Without a verb, run.sh checks its options and lists the steps.
    command.remove("apply")
    subprocess.run(command, env=os.environ | {"ETCD_RENUMBER_SSH": "false"}, check=True, capture_output=True)


@pytest.mark.parametrize("option", ["--confirm=verify", "--confirm=0", "--allow-reference=", "--allow-reference=a b"])
def test_an_invalid_value_is_refused_before_anything_is_written(environment: FakeEnvironment, option: str) -> None:
    environment.states = [MovedCluster()]
    assert (environment.recover("--yes", option), environment.folders) == (2, [])
