"""An unfinished recovery is continued with its own files, and is never passed over in silence."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from etcd_renumber.cli import recover_session
from etcd_renumber.model.checksums import digest_of
from tests.support.cluster_facts import moved
from tests.support.fake_recovery import FakeEnvironment, fake_environment
from tests.support.moved_cluster import MovedCluster, recovered

ONE_MEMBER = ("master1",)
BALANCER = "192.168.100.200"
RUN_STEPS = recover_session._run_steps


@pytest.fixture
def environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeEnvironment:
    return fake_environment(tmp_path, monkeypatch)


def fail_after_the_repair(environment: FakeEnvironment, *options: str, servers: tuple[str, ...] = ()) -> Path:
    """Return the folder of a recovery that has failed when no old address was left."""
    lines = {"master1": tuple(f"server | /etc/kubernetes/admin.conf | https://{server}:6443" for server in servers)}
    environment.states, environment.statuses = [MovedCluster(ONE_MEMBER, extra_facts=lines)], [5]
    assert environment.recover("--yes", *options) == 1
    environment.states = [recovered(ONE_MEMBER, extra_facts=lines)]
    environment.runs.clear()
    return environment.folders[0]


@pytest.mark.parametrize("servers", [(BALANCER,), (BALANCER, "203.0.113.7")])
def test_it_is_continued_if_the_api_address_stays(environment: FakeEnvironment, servers: tuple[str, ...]) -> None:
    fail_after_the_repair(environment, f"--api-address={BALANCER}", servers=servers)
    assert environment.recover("--yes", f"--api-address={BALANCER}") == 0
    assert [action for _, action in environment.runs] == ["repair", "check"] and len(environment.folders) == 1


def test_it_is_replaced_if_the_api_address_moves_after_all(environment: FakeEnvironment) -> None:
    fail_after_the_repair(environment, f"--api-address={BALANCER}", servers=(BALANCER,))
    environment.states.append(recovered(ONE_MEMBER, vip=moved(BALANCER)))
    assert environment.recover("--yes", f"--api-address={moved(BALANCER)}") == 0
    assert {command[1] for command in environment.commands[1:]} == {str(environment.folders[1] / "run.sh")}
    assert "[recovery-not-continued]" in environment.output


def test_render_only_does_not_call_its_cluster_healthy(environment: FakeEnvironment) -> None:
    fail_after_the_repair(environment)
    assert (environment.recover("--render-only"), environment.runs) == (1, [])
    assert "[recovery-unfinished]" in environment.output


@pytest.mark.parametrize("damage", ["}", "\n"], ids=["invalid", "edited"])
def test_a_damaged_folder_is_reported_but_does_not_delay_a_repair(environment: FakeEnvironment, damage: str) -> None:
    plan = fail_after_the_repair(environment) / "change.json"
    plan.write_text(plan.read_text() + damage)
    assert environment.recover("--yes") == 1 and "[recovery-unreadable]" in environment.output
    environment.states.insert(0, MovedCluster(ONE_MEMBER))
    assert environment.recover("--yes") == 0


def test_a_damaged_line_in_its_log_is_skipped(environment: FakeEnvironment) -> None:
    (log,) = fail_after_the_repair(environment).glob("evidence/*/run.jsonl")
    log.write_bytes(log.read_bytes() + b'{}\n{"event":"\xff')
    assert (environment.recover("--yes"), len(environment.runs)) == (0, 2)


def test_a_folder_that_has_never_run_is_ignored(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(ONE_MEMBER)]
    assert environment.recover("--render-only") == 0
    environment.states = [recovered(ONE_MEMBER)]
    assert (environment.recover("--yes"), environment.runs) == (0, [])


def test_a_folder_of_another_release_runs_its_own_files(
    environment: FakeEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = fail_after_the_repair(environment)
    plan = json.loads((folder / "change.json").read_text())
    plan["tool"] |= {"version": "0.3.99", "templates_sha256": "0" * 64}
    (folder / "change.json").write_text(json.dumps(plan))
    (evidence,) = folder.glob("evidence/*")
    evidence.rename(evidence.with_name(digest_of(json.dumps(plan))))
    calls = environment.directory / "calls"
    (folder / "run.sh").write_text(f'echo "$1" >>{calls}\n')
    before = {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    monkeypatch.setattr(recover_session, "_run_steps", RUN_STEPS)

    assert environment.recover("--yes") == 0

    assert calls.read_text().split() == ["apply"] * 3 and environment.folders == [folder]
    assert {path: path.read_bytes() for path in before} == before
