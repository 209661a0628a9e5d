"""A change folder that release 0.2.0 rendered: today's commands still open it."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.change_folder.write import sha256
from etcd_renumber.cli.main import app
from etcd_renumber.manifests.renumber import manifests_of
from etcd_renumber.model.change import Line
from etcd_renumber.planning.plan import from_json
from tests.conftest import ROOT
from tests.paper import Paper
from tests.scenario import Scenario, hosts
from tests.ssh import key

CHANGE = (ROOT / "tests" / "released.json").read_text(encoding="utf-8")
SCRIPT = f'#!/usr/bin/env bash\nreadonly DIGEST={sha256(CHANGE.encode())[:12]}\necho "$DIGEST"\n'


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """change.json and manifests are those of 0.2.0; nobody reads its scripts any more, so others stand in their place."""
    top = tmp_path / "three-masters"
    files = {
        "change.json": CHANGE,
        "RUNBOOK.md": "# three-masters\n",
        "run.sh": SCRIPT,
        "hosts/diff.txt": "",
    }
    change = from_json(CHANGE)
    for member, of in zip(change.cluster.mapping.members, json.loads(CHANGE)["members"], strict=True):
        made = manifests_of(change.cluster.facts[member.name], member, change.cluster.mapping.moves())
        here = {"runbook.sh": SCRIPT, "manifests.diff": ""}
        here |= {f"manifests/{m.file}": m.new for m in made if m.new != m.old}
        sums = {file: sha256(text.encode()) for file, text in here.items()}
        then = {f"manifests/{file}": said["new_sha256"] for file, said in of["manifests"].items()}
        assert {file: sums[file] for file in sums if "/" in file}.items() <= then.items()
        here["SHA256SUMS"] = "".join(f"{sums[file]}  {file}\n" for file in sorted(sums))
        files |= {f"hosts/{member.name}/{file}": text for file, text in here.items()}
    files["SHA256SUMS"] = "".join(f"{sha256(files[file].encode())}  {file}\n" for file in sorted(files))
    for file, text in files.items():
        (top / file).parent.mkdir(parents=True, exist_ok=True)
        (top / file).write_text(text, encoding="utf-8")
    return top


def said(status: int, *words: object) -> str:
    ran = CliRunner().invoke(app, [str(word) for word in words])
    assert ran.exit_code == status, ran.output
    return ran.output


def test_review_passes_with_a_note_on_the_release(folder: Path) -> None:
    problems = json.loads(said(0, "review", folder, "--json"))["problems"]
    assert [p["code"] for p in problems] == ["other-release", "bootstrap-member", "not-rehearsed"]
    assert {p["severity"] for p in problems} == {"note"}


def test_review_and_verify_report_an_edited_file(folder: Path) -> None:
    said(0, "verify", folder, "--checksums-only")
    (folder / "RUNBOOK.md").write_text("edited\n")
    assert "[checksum-mismatch]" in said(1, "review", folder)
    assert "[checksum-mismatch]" in said(1, "verify", folder, "--checksums-only")


@pytest.mark.full  # it needs ssh-keygen
def test_it_is_signed_verified_and_bundled(folder: Path, tmp_path: Path) -> None:
    (tmp_path / "allowed").write_text(f"ann {key(tmp_path, 'ann')[1]}")
    assert "[other-release]" in said(0, "sign", folder, "--key", tmp_path / "ann")
    assert "signed by ann" in said(0, "verify", folder, "--allowed-signers", tmp_path / "allowed")
    said(0, "bundle", folder, "-o", tmp_path / "ticket.tar.gz")


def test_report_reads_what_its_hosts_have_written(folder: Path) -> None:
    text = (folder / "change.json").read_text(encoding="utf-8")
    order = tuple(Line(**line) for line in json.loads(text)["order"])
    Paper(Scenario(hosts(3), folder, replace(from_json(text), order=order, digest=sha256(text.encode())[:12])))
    assert "REPORT.md: Completed" in said(0, "report", folder)
