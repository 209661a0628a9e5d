"""The commands that read a change folder, on a change.json that is valid JSON but was edited."""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from etcd_renumber.artifacts.review import review
from etcd_renumber.export.ansible import export_fleet
from etcd_renumber.model.checksums import digest_of, sha256
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import from_json
from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.reports.change_report import render_change_report
from harness.paths import ROOT
from tests.support.release_archives import unpack
from tests.support.whole_cluster import plan_complete_move

REMOVED = object()
SCHEMA = "change-json-schema"
INCONSISTENT = "change-json-inconsistent"
UNUSABLE = "change-json-unusable"
JOURNALLED_COMMAND = {
    "at": "2030-01-02T03:00:00.000Z",
    "event": "run",
    "verb": "apply",
    "phase": "move",
    "step": "systemctl stop kubelet",
    "exit": 0,
}


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    # ShellCheck needs seconds, and no test here edits a script.
    monkeypatch.setattr("etcd_renumber.artifacts.review.lint", lambda files: [])
    return shutil.copytree(ROOT / "out/three-masters", tmp_path / "change")


def replace_value(change_json: str, key: str, value: object) -> str:
    """Return the text with another value at a key such as `order/0/line`."""
    change = json.loads(change_json)
    *parents, last = (int(part) if part.isdigit() else part for part in key.split("/"))
    container: Any = change
    for parent in parents:
        container = container[parent]
    if value is REMOVED:
        del container[last]
    else:
        container[last] = value
    return json.dumps(change)


def edit_change_json(folder: Path, key: str, value: object) -> None:
    """Edit change.json, update its checksum, and add a journal with one command for the new digest."""
    original = (folder / "change.json").read_text()
    edited = replace_value(original, key, value)
    (folder / "change.json").write_text(edited)
    checksums = folder / "SHA256SUMS"
    checksums.write_text(checksums.read_text().replace(sha256(original), sha256(edited)))
    journal = folder / "evidence" / digest_of(edited) / "master1/journal.jsonl"
    journal.parent.mkdir(parents=True)
    journal.write_text(json.dumps(JOURNALLED_COMMAND) + "\n")


def refusal_of(function: Callable[..., object], *arguments: object) -> tuple[Problem, ...]:
    with pytest.raises(Refused) as refused:
        function(*arguments)
    return refused.value.problems


@pytest.mark.parametrize(
    ("key", "value", "code", "reported_key"),
    [
        ("ca_fingerprint", [], SCHEMA, "ca_fingerprint"),
        ("mapping/apiservers", None, SCHEMA, "mapping.apiservers"),
        ("mapping/members/0/ssh", REMOVED, SCHEMA, "mapping.members.0.ssh"),
        ("mapping/members/0/ssh", "admin@master1", SCHEMA, "mapping.members.0.ssh"),
        ("order", [], SCHEMA, "order"),
        ("order/0/host", [], SCHEMA, "order.0.host"),
        ("order/0/kind", "other", SCHEMA, "order.0.kind"),
        ("order/0/text", REMOVED, SCHEMA, "order.0.text"),
        ("order/0/batch", [1], SCHEMA, "order.0.batch"),
        ("members/0/manifests/etcd.yaml/old", "\ud83d", "change-json-invalid", ""),
        ("members/2", REMOVED, INCONSISTENT, "members.2"),
        ("members/0/new", "192.168.110.99", INCONSISTENT, "members.0"),
        ("mapping/members/0/stays", True, INCONSISTENT, "mapping.members.0.stays"),
        ("mapping/workers", [{"name": "master1", "ssh": []}], INCONSISTENT, "mapping"),
        ("mapping/apiservers", [{"name": "api1", "address": "192.0.2.1", "ssh": []}], INCONSISTENT, "apiservers"),
        ("order/0/host", "master9", INCONSISTENT, "order.0.host"),
        ("order/0/phase", "", INCONSISTENT, "order.0.phase"),
        ("order/1", REMOVED, INCONSISTENT, "order.1.line"),
    ],
)
def test_every_reader_gives_the_same_error(folder: Path, key: str, value: object, code: str, reported_key: str) -> None:
    edit_change_json(folder, key, value)
    for problems in (
        review(folder),
        refusal_of(render_change_report, folder),
        refusal_of(export_fleet, [folder], folder.parent / "fleet"),
        refusal_of(open_change_folder, folder),
    ):
        (problem,) = problems
        assert (problem.code, problem.place, problem.key) == (code, str(folder / "change.json"), reported_key)
        assert problem.hint


@pytest.mark.parametrize(
    ("key", "value", "code", "reported_key", "reason"),
    [
        ("members/0/manifests/etcd.yaml", REMOVED, UNUSABLE, "members.0.manifests", "master1"),
        ("members/1/network/old_link/interface", "a b", UNUSABLE, "members.1.network", "a b"),
        ("ca_fingerprint", REMOVED, UNUSABLE, "ca_fingerprint", "ca_fingerprint"),
        ("mapping/host_network", "auto", UNUSABLE, "nodes", "nodes"),
        ("mapping/key_of_a_later_release", 1, SCHEMA, "mapping.key_of_a_later_release", "key_of_a_later_release"),
    ],
)
def test_the_report_states_why_the_commands_were_not_compared(
    folder: Path, key: str, value: object, code: str, reported_key: str, reason: str
) -> None:
    edit_change_json(folder, key, value)
    pages, problems = render_change_report(folder)
    (warning,) = (problem for problem in problems if problem.code == "commands-not-compared")
    assert warning.severity == "warning" and reason in warning.fact
    assert all(warning.fact.partition(":")[0] in page for page in pages.values())
    for errors in (review(folder), refusal_of(open_change_folder, folder)):
        assert (code, reported_key) in [(error.code, error.key) for error in errors]


def test_the_report_states_that_an_earlier_release_cannot_load_its_plan(tmp_path: Path) -> None:
    folder = unpack("0.3.0", "rolling", tmp_path) / "out/test"
    edit_change_json(folder, "ca_fingerprint", REMOVED)
    (warning,) = (problem for problem in render_change_report(folder)[1] if problem.code == "commands-not-compared")
    assert "ca_fingerprint" in warning.fact


def test_export_refuses_a_host_without_a_folder(folder: Path) -> None:
    edit_change_json(folder, "mapping/workers", [{"name": "worker1", "calls": "master1", "ssh": []}])
    (problem,) = refusal_of(export_fleet, [folder], folder.parent / "fleet")
    assert problem.code == "file-access-failed" and "workers" in problem.fact


def test_the_nodes_and_addons_of_a_whole_cluster_are_checked(tmp_path: Path) -> None:
    change_json = plan_complete_move(tmp_path).json
    for key, value, code, reported_key in (
        ("nodes/4", REMOVED, UNUSABLE, "nodes"),
        ("nodes/0/node_name", None, SCHEMA, "nodes.0.node_name"),
        ("addons/plugin", "other", SCHEMA, "addons.plugin"),
    ):
        (problem,) = refusal_of(from_json, replace_value(change_json, key, value))
        assert (problem.code, problem.key) == (code, reported_key)
