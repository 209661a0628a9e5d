"""Workers in the mapping: refused input, the position of their steps, and the rendered folder."""

from __future__ import annotations

import json
import re
import shutil
from pathlib import Path

import pytest

from etcd_renumber.artifacts.review import review
from etcd_renumber.assets import folder
from etcd_renumber.cli.plan import format_steps
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.plan import from_json
from etcd_renumber.validation.validator import validate_cluster
from harness.scenario import Scenario, hosts, make_scenario
from tests.support.problem_matcher import Expected

WORKERS = [{"name": "worker1"}, {"name": "worker2", "calls": "master2", "ssh": ["admin@worker2.mgmt", "10.0.0.7"]}]
PREFLIGHTS = ["master3 preflight", "worker1 preflight", "worker2 preflight", "master1 prepare"]
# Each list is a run of consecutive steps, without the manual ones.
ORDERS: dict[str, tuple[dict[str, object], list[list[str]]]] = {
    "rolling": ({}, [[f"master{n} move", f"worker{n} move", f"master{n} remove"] for n in (1, 2)]),
    "rolling, addresses: replace": (
        {"addresses": "replace"},
        [[f"master{n} move", f"worker{n} move", f"master{n} release"] for n in (1, 2)],
    ),
    "bridge": ({"method": "bridge"}, [[f"master{n} move", f"worker{n} move", f"master{n} release"] for n in (1, 2)]),
    "restore": ({"method": "restore"}, [["master3 reopen", "worker1 move", "worker2 move"]]),
}


def step_number(scenario: Scenario, host: str, phase: str) -> int:
    return next(line.line for line in scenario.change.order if (line.host, line.phase) == (host, phase))


def scenario_with_workers(tmp: Path, **mapping: object) -> Scenario:
    return make_scenario(tmp, hosts(3), workers=WORKERS, **mapping)


@pytest.mark.parametrize("case", ORDERS)
def test_a_worker_is_switched_before_its_members_old_address_is_removed(case: str, tmp_path: Path) -> None:
    mapping, expected_runs = ORDERS[case]
    scenario = scenario_with_workers(tmp_path, **mapping)
    lines = [f"{n.host} {n.phase or n.action}" for n in scenario.change.order if not n.phase.startswith("check-")]
    for steps in (PREFLIGHTS, *expected_runs):
        assert " | ".join(steps) in " | ".join(lines)
    assert sum("worker" in line for line in lines) == 4


def test_the_change_survives_a_json_round_trip(tmp_path: Path) -> None:
    scenario = scenario_with_workers(tmp_path)
    restored = from_json(scenario.change.json)
    assert restored.cluster.mapping.workers == scenario.change.cluster.mapping.workers
    assert restored.order == scenario.change.order
    assert json.loads(scenario.change.json)["mapping"]["workers"][0] == {
        "name": "worker1",
        "calls": "master1",
        "ssh": [],
    }
    assert [p for p in review(scenario.folder) if p.severity != "note"] == []
    assert f"{step_number(scenario, 'worker2', 'move')}  worker2  bash runbook.sh apply move" in format_steps(
        scenario.change
    )


def test_the_pages_and_run_sh_include_the_workers(tmp_path: Path) -> None:
    scenario = scenario_with_workers(tmp_path)
    page, run_sh = ((scenario.folder / name).read_text() for name in ("RUNBOOK.md", "run.sh"))
    row = next(row for row in page.splitlines() if row.startswith(f"| {step_number(scenario, 'worker2', 'move')} |"))
    assert "| worker2 |" in row and "| `bash runbook.sh apply move` |" in row
    assert "(workers/SHA256SUMS) |" in page
    assert re.findall(r"^  '(worker\d) workers \S+ - - - - (.*)'$", run_sh, re.M) == [
        ("worker1", "worker1"),
        ("worker2", "admin@worker2.mgmt 10.0.0.7"),
    ]


def test_workers_are_not_mentioned_if_there_are_none(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3))
    assert not (scenario.folder / "workers").exists() and "workers" not in json.loads(scenario.change.json)["mapping"]
    assert "workers/" not in (scenario.folder / "RUNBOOK.md").read_text()


def test_review_reports_a_missing_or_extra_worker_folder(tmp_path: Path) -> None:
    scenario, without_workers = scenario_with_workers(tmp_path / "a"), make_scenario(tmp_path / "b", hosts(3))
    shutil.copytree(scenario.folder / "workers", without_workers.folder / "workers")
    (scenario.folder / "workers" / "runbook.sh").unlink()
    assert "host-file-missing" in [p.code for p in review(scenario.folder)]
    assert "unexpected-host-folder" in [p.code for p in review(without_workers.folder)]


CASES: dict[str, tuple[Expected, str]] = {
    "{name: master2}": (Expected("worker-is-member", "master2"), "workers.0.name"),
    "{name: w}, {name: w}": (Expected("worker-listed-twice", " w "), "workers.1.name"),
    "{name: Worker1}": (Expected("node-name-uppercase", "Worker1"), "workers.0.name"),
    "{name: w, calls: master9}": (Expected("worker-unknown-member", "master9"), "workers.0.calls"),
    "{name: w, calls: master3}": (Expected("worker-unaffected", "master3"), "workers.0.calls"),
}


@pytest.mark.parametrize("text", CASES)
def test_an_invalid_worker_is_refused_with_its_location(text: str, tmp_path: Path) -> None:
    expected, key = CASES[text]
    shutil.copytree(folder("examples") / "three-masters", tmp_path / "e")
    mapping = tmp_path / "e" / "mapping.yaml"
    stays = mapping.read_text().replace("new: 192.168.110.12", "stays: true")
    mapping.write_text(f"{stays}\nworkers: [{text}]\n")
    errors = [p for p in validate_cluster(load(mapping)) if p.severity == "error"]
    assert [(p, p.key) for p in errors] == [(expected, key)]
    assert errors[0].place.startswith(str(mapping)) and errors[0].hint


def test_an_unknown_key_and_an_invalid_name_are_reported_together(tmp_path: Path) -> None:
    mapping = tmp_path / "mapping.yaml"
    mapping.write_text(
        "cluster: c\nchange: d\nmembers: [{name: a, old: 10.0.0.1, new: 10.0.0.2}]\n"
        "workers: [{name: 'a b'}, {call: a}]\n"
    )
    with pytest.raises(Refused) as refused:
        load(mapping)
    assert Expected("invalid-name", "'a b'") in refused.value.problems
    assert Expected("unknown-key", key="workers.1.call") in refused.value.problems
    assert Expected("missing-key", "'name'") in refused.value.problems
