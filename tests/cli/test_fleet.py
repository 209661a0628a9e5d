"""The commands that plan, render, review, export and summarise several clusters at once."""

from __future__ import annotations

import io
import json
import os
import re
import shutil
import tarfile
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from etcd_renumber.artifacts.bundle import read_archive
from etcd_renumber.cli import many_clusters
from harness.fleet import copy_example
from harness.scenario import hosts, make_scenario
from tests.support.command_line import codes
from tests.support.fleet import FOLDERS, NAMES, edit, make_fetched_folder, run_tool


def read_tree(folder: str) -> dict[Path, tuple[int, bytes]]:
    return {
        p.relative_to(folder): (p.stat().st_mode, p.read_bytes() if p.is_file() else b"")
        for p in Path(folder).rglob("*")
    }


@pytest.fixture(autouse=True)
def three_clusters(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in NAMES:
        copy_example(tmp_path / name, int(name[1:]))


@pytest.mark.parametrize("clusters", [["c1"], ["c1", "c2"]])
def test_render_warns_if_it_voids_signatures(clusters: list[str]) -> None:
    run_tool("render", "c1")
    Path("out/c1/signatures").mkdir()
    Path("out/c1/signatures/ann.sig").write_text("a signature")
    assert "signatures-voided" not in run_tool("render", *clusters)
    edit("c1/mapping.yaml", "CHG-1042", "CHG-2")
    assert run_tool("render", *clusters).count("signatures-voided") == 1
    assert Path("out/c1/signatures/ann.sig").is_file()


def test_rendering_many_clusters_equals_rendering_each_one() -> None:
    assert "3 change folders: 3 new" in run_tool("render", *NAMES, "-j", "2")
    run_tool("render", "c10", "-o", "single")
    assert read_tree("out/c10") == read_tree("single/c10") and sorted(os.listdir("out")) == sorted(NAMES)
    assert "3 of 3 folders" in run_tool("review", *FOLDERS)
    Path("out/c2/mine.txt").write_text("stays")
    edit("c2/mapping.yaml", "CHG-1042", "CHG-2")
    assert "2 unchanged, 1 changed" in run_tool("render", *NAMES)
    output = run_tool("review", *FOLDERS, "c1", expect=1)
    assert "out/c2/mine.txt" in output and re.search(r"(?m)^c1 +error ", output) and "2 of 4 folders" in output


def test_every_problem_is_in_one_table_and_nothing_is_written() -> None:
    edit("c2/mapping.yaml", "11.0.2.10", "11.0.2")
    shutil.copytree("c1", "twin")
    rows = run_tool("render", *NAMES, "twin", "none", expect=2).splitlines()
    assert [row.split()[:2] for row in rows[1:-1]] == [["c2", "error"], ["twin", "error"], ["none", "error"]]
    assert "11.0.2" in rows[1] and "at c2/mapping.yaml:" in rows[1]
    assert rows[2].split()[2] == "duplicate-cluster-name" and "c1" in rows[2]
    assert re.findall(r"\d+", rows[-1]) == ["3", "5"] and not Path("out").exists()
    assert run_tool("plan", *NAMES, expect=2).count("rolling, 3 of 3 members move") == 2
    clusters = json.loads(run_tool("plan", *NAMES, "--json", expect=2))["clusters"]
    assert [(len(c["problems"]), "digest" in c) for c in clusters] == [(0, True), (1, False), (0, True)]


def test_plan_of_many_ends_with_the_render_command_unless_one_has_an_error() -> None:
    assert run_tool("plan", *NAMES).splitlines()[-2:] == ["no problems found", "next: etcd-renumber render c1 c2 c10"]
    assert "next:" not in run_tool("plan", *NAMES, "none", expect=2)


def test_an_edited_file_in_the_last_cluster_prevents_writing_the_first() -> None:
    run_tool("render", *NAMES)
    edit("c1/mapping.yaml", "CHG-1042", "CHG-2")
    edit("out/c10/RUNBOOK.md", "CHG-1042", "mine")
    before = read_tree("out")
    assert "rendered-file-edited" in run_tool("render", *NAMES, expect=2) and read_tree("out") == before
    output = run_tool("export", "ansible", *FOLDERS, shutil.copytree("out/c1", "twin"), expect=2)
    assert "out/c10/RUNBOOK.md" in output and "at twin (cluster)" in output and not Path("fleet").exists()


def test_an_export_has_signatures_omits_evidence_and_keeps_user_files() -> None:
    run_tool("render", *NAMES)
    for name in ("out/c1/signatures/ann.sig", "out/c1/evidence/run.jsonl"):
        Path(name).parent.mkdir()
        Path(name).touch()
    assert re.search(r"(?m)^warning: .*address_command.*c2, c1, c10", run_tool("export", "ansible", "out/c2", *FOLDERS))
    assert [*yaml.safe_load(Path("fleet/inventory.yml").read_text())["clusters"]["hosts"]] == ["c2", "c1", "c10"]
    files, _ = read_archive(Path("fleet/changes/c1.tar.gz"))
    assert "c1/signatures/ann.sig" in files and "c1/evidence/run.jsonl" not in files
    edit("fleet/clusters.yml", "[1, 5]", "[2]")
    output = run_tool("export", "ansible", *FOLDERS, expect=2)
    assert codes(output) == ["rendered-file-edited"] and "at fleet/clusters.yml" in output


@pytest.mark.parametrize(
    ("ssh", "targets"),
    [("ann@192.168.100.10", "ann@192.168.100.10 ann@192.168.110.10"), (["m1", "192.168.100.10"], "m1 192.168.100.10")],
)
def test_the_ssh_target_changes_for_a_host_known_only_by_its_old_address(
    ssh: object, targets: str, tmp_path: Path
) -> None:
    scenario = make_scenario(tmp_path, hosts(1), ssh={"master1": ssh})
    assert f" 192.168.110.10 {targets}'\n" in (scenario.folder / "run.sh").read_text()


def test_an_export_does_not_overwrite_a_started_plan_or_a_change_folder(fleet: None) -> None:
    edit("c2/mapping.yaml", "CHG-1042", "CHG-2")
    edit("c1/mapping.yaml", "cluster: c1", "cluster: renamed")
    run_tool("render", *NAMES)
    before = read_tree(".")
    assert "at fleet/fetched/c2/" in run_tool("export", "ansible", *FOLDERS, expect=2)
    assert codes(run_tool("export", "ansible", "out/c1", "-o", "out/c2", expect=2)) == ["output-wrong-kind"]
    assert read_tree(".") == before
    output = run_tool("export", "ansible", "out/c1", "out/renamed")
    assert all(re.search(f"(?m)^warning: .*{names}", output) for names in ("c1, renamed", "c10, c2"))


def test_a_password_in_a_manifest_is_named_and_not_shown() -> None:
    env = "    env: [{name: AWS_SECRET_ACCESS_KEY, value: hunter2}, {name: P, value: 'http://a:hunter2@p'}]\n    image:"
    edit("c1/facts/master1/manifests/kube-scheduler.yaml", "    image:", env)
    output = run_tool("plan", "c1")
    assert "AWS_SECRET_ACCESS_KEY" in output and "URL" in output and "hunter2" not in output


def test_output_of_a_jump_host_is_treated_as_data(fleet: None, tmp_path: Path) -> None:
    (make_fetched_folder("c1") / "evidence.tar.gz").write_text("cut off")
    with tarfile.open(make_fetched_folder("c10") / "evidence.tar.gz", "w:gz") as archive:
        for name in ("../../outside", f"{tmp_path}/outside"):
            archive.addfile(tarfile.TarInfo(name), io.BytesIO())
    assert "2 unreadable; 1 stopped" in run_tool("report", "fleet", expect=1)
    archive_codes = re.findall(r"\[(archive-[a-z-]+)\]", Path("fleet/REPORT.html").read_text())
    assert sorted(archive_codes) == ["archive-unreadable", "archive-unsafe-name", "archive-unsafe-name"]
    assert "not reached: &lt;script&gt;" in Path("fleet/REPORT.html").read_text() and not [*tmp_path.rglob("outside")]


@pytest.mark.parametrize("kind", ["export", "evidence"])
def test_a_link_in_an_archive_is_reported(fleet: None, kind: str) -> None:
    path = Path("fleet/changes/c1.tar.gz") if kind == "export" else make_fetched_folder("c1") / "evidence.tar.gz"
    link = tarfile.TarInfo("master1/journal.jsonl")
    link.type, link.linkname = tarfile.SYMTYPE, "before.txt"
    with tarfile.open(path, "w:gz") as archive:
        archive.addfile(link)
    assert "1 unreadable; 1 stopped; 1 not started" in run_tool("report", "fleet", expect=1)
    page = Path("fleet/REPORT.html").read_text()
    assert "[archive-link]" in page and link.name in page


def record_pid(result: many_clusters.ClusterResult) -> many_clusters.ClusterResult:
    return replace(result, summary=str(os.getpid()))


def test_worker_processes_are_replaced_to_limit_memory() -> None:
    inputs = [many_clusters.ClusterResult(n, Path()) for n in range(1000)]
    results = many_clusters.run_for_each_cluster(record_pid, inputs, 1, "")
    assert [r.number for r in results] == list(range(1000))
    assert max(Counter(r.summary for r in results).values()) <= 200
