"""A new user's first steps, from an empty folder to a signed change folder, including common mistakes."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.run import to_json
from harness.paths import EXAMPLE, ROOT
from tests.support.command_line import cli, codes
from tests.support.rehearsal_records import FAILED

TABLE = "hostname,old ip,new ip\nm1,10.0.0.1,10.0.1.1\nm2,10.0.0.2,10.0.1.2\n"
COMMANDS = (
    "init",
    "collect",
    "export",
    "plan",
    "render",
    "reconnect",
    "review",
    "rehearse",
    "sign",
    "verify",
    "report",
    "bundle",
    "schema",
)


def errors_of_plan(mapping: str, cwd: Path) -> list[dict[str, str]]:
    code, out, _ = cli("plan", mapping, "--json", cwd=cwd)
    assert code == 2
    return [p for p in json.loads(out)["problems"] if p["severity"] == "error"]


def test_plan_reports_all_values_that_init_left_empty(tmp_path: Path) -> None:
    assert cli("init", "prod", cwd=tmp_path)[0] == 0
    keys = [p["key"] for p in errors_of_plan("prod", tmp_path)]
    assert [key.split(".")[:2] for key in keys] == [*(["members", n] for n in "012"), ["change"], ["facts"]]


def test_problems_of_keys_addresses_and_facts_are_reported_together(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    shutil.rmtree(tmp_path / "e/facts/master3")
    mapping = tmp_path / "e/mapping.yaml"
    mapping.write_text(mapping.read_text().replace("192.168.110.11", "192.168.110.10") + "colour: red\n")
    unknown_key, no_facts, same_address = (p["fact"] for p in errors_of_plan("e", tmp_path))
    assert "colour" in unknown_key and "master3" in no_facts
    assert all(value in same_address for value in ("master1", "master2", "192.168.110.10"))


def test_a_folder_is_accepted_in_place_of_its_mapping(tmp_path: Path) -> None:
    assert cli("init", "e", "--example", cwd=tmp_path)[0] == 0
    assert cli("plan", "e", cwd=tmp_path) == cli("plan", "e/mapping.yaml", cwd=tmp_path)
    assert cli("render", ".", "-o", "out", cwd=tmp_path / "e")[0] == 0
    assert cli("reconnect", "e", cwd=tmp_path)[0] == 0


def test_reconnect_needs_no_change_id(tmp_path: Path) -> None:
    assert cli("init", "prod", "--from", "-", cwd=tmp_path, stdin=TABLE)[0] == 0
    assert cli("reconnect", "prod", cwd=tmp_path)[0] == 0


def test_a_second_init_changes_nothing_and_prints_the_next_step(tmp_path: Path) -> None:
    first_output = cli("init", "prod", "--from", "-", cwd=tmp_path, stdin=TABLE)[1]
    before = (tmp_path / "prod/mapping.yaml").read_bytes()
    code, second_output, _ = cli("init", "prod", cwd=tmp_path)
    assert code == 0 and (tmp_path / "prod/mapping.yaml").read_bytes() == before
    assert first_output.partition("next: ")[2] == second_output.partition("next: ")[2] != ""


def test_a_parsed_header_is_not_reported_as_skipped(tmp_path: Path) -> None:
    out = cli("init", "prod", "--from", "-", cwd=tmp_path, stdin=TABLE)[1]
    assert not re.search(r"note: line \d", out) and "old ip" in out and "skipped" not in out
    assert cli("init", "again", "--from", "-", cwd=tmp_path, stdin=out)[0] == 0, "init accepts its own output"


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("option", ["-h", "--help"])
def test_every_command_has_help_without_python_syntax(command: str, option: str) -> None:
    code, out, _ = cli(command, option)
    assert code == 0 and not re.search(r"[{}]|<(str|list|int)", out), out


def test_the_list_of_commands_is_not_truncated() -> None:
    argv = [sys.executable, "-m", "etcd_renumber", "-h"]
    out = subprocess.run(argv, env=os.environ | {"COLUMNS": "80"}, capture_output=True, text=True, check=True).stdout
    assert [c for c in COMMANDS if f"\n  {c} " not in out] == [] and "..." not in out.partition("Commands:")[2]
    assert "--install-completion" in out


def test_plan_and_review_print_json(tmp_path: Path) -> None:
    cli("init", "e", "--example", cwd=tmp_path)
    code, out, err = cli("plan", "e", "--json", cwd=tmp_path)
    document = json.loads(out)
    assert (code, err, document["format"], document["problems"]) == (0, "", 1, [])
    cli("render", "e", cwd=tmp_path)
    assert document["change"] == json.loads((tmp_path / "out/three-masters/change.json").read_text())
    assert cli("plan", "e", cwd=tmp_path)[1].splitlines()[0].endswith(document["digest"])
    (tmp_path / "out/three-masters/run.sh").write_text("edited")
    for command, path, status in ("review", "out/three-masters", 1), ("review", "e", 2), ("plan", "nowhere", 2):
        code, out, err = cli(command, path, "--json", cwd=tmp_path)
        assert (code, err) == (status, "") and cli(command, path, cwd=tmp_path)[0] == status
        assert {*json.loads(out)["problems"][0]} == {"severity", "fact", "place", "key", "hint", "code"}


def test_a_problem_has_the_same_code_in_json_on_the_terminal_and_in_the_table(tmp_path: Path) -> None:
    for name in ("a", "b"):
        assert cli("render", str(EXAMPLE), "-o", name, cwd=tmp_path)[0] == 0
    first, second = "a/three-masters", "b/three-masters"
    expected = ["library-of-this-release", "bootstrap-member", "not-rehearsed"]
    assert [p["code"] for p in json.loads(cli("review", first, "--json", cwd=tmp_path)[1])["problems"]] == expected
    assert codes(cli("review", first, cwd=tmp_path)[2], "note") == expected
    clusters = json.loads(cli("review", first, second, "--json", cwd=tmp_path)[1])["clusters"]
    assert [[p["code"] for p in cluster["problems"]] for cluster in clusters] == [expected] * 2
    rows = cli("review", first, second, cwd=tmp_path)[2].splitlines()
    assert [row.split()[2] for row in rows] == ["CODE", *expected * 2]


def test_the_note_on_the_first_member_names_the_member_and_an_action(tmp_path: Path) -> None:
    cli("render", str(EXAMPLE), cwd=tmp_path)
    code, out, _ = cli("review", "out/three-masters", "--json", cwd=tmp_path)
    (note,) = (p for p in json.loads(out)["problems"] if p["code"] == "bootstrap-member")
    assert (code, note["severity"]) == (0, "note")
    assert "--initial-cluster-state=existing" in note["fact"] and "empty" not in note["fact"]
    assert "master1" in note["hint"] and "data directory" in note["hint"]


@pytest.fixture(scope="module")
def rendered(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("rendered")
    assert cli("render", str(EXAMPLE), cwd=directory)[0] == 0
    return directory


@pytest.mark.parametrize(
    "command", [["review"], ["report"], ["bundle"], ["rehearse"], ["verify"], ["sign", "--key", "k"]]
)
@pytest.mark.parametrize("folder", ["out", "out/three-masters/hosts/master1", "out/three-masters/hosts"])
def test_a_neighbouring_folder_is_refused_with_a_hint_to_the_change_folder(
    rendered: Path, command: list[str], folder: str
) -> None:
    code, _, err = cli(*command, folder, cwd=rendered)
    assert code == 2 and re.search(r"hint: .* out/three-masters(?![/\w])", err), err


def test_commands_work_inside_of_the_change_folder(rendered: Path) -> None:
    folder = rendered / "out/three-masters"
    assert cli("review", ".", cwd=folder)[0] == 0
    assert cli("report", ".", cwd=folder)[0] == 2, "no evidence yet"
    assert cli("bundle", ".", cwd=folder)[1].endswith("  ../three-masters.tar.gz\n")
    assert (rendered / "out/three-masters.tar.gz").is_file()


def test_sign_refuses_a_folder_whose_rehearsal_failed(rendered: Path) -> None:
    folder = rendered / "out/three-masters"
    checksum = sha256((folder / "SHA256SUMS").read_text())
    (folder / "rehearsal").mkdir()
    (folder / "rehearsal/run.json").write_text(to_json(replace(FAILED, folder_sha256=checksum)))
    arguments = ["sign", str(folder), "--key", "no-key"]
    code, _, err = cli(*arguments)
    assert (code, codes(err)) == (2, ["rehearsal-failed"])
    assert FAILED.faults[0] in err and "--despite-failed-rehearsal" in err
    assert codes(cli(*arguments, "--despite-failed-rehearsal")[2]) == ["public-key-unreadable"], "the check is skipped"


PAGES = [*(ROOT / "templates/pages").rglob("*.*"), *(ROOT / "generator/etcd_renumber/cli").glob("*.py")]


@pytest.mark.parametrize("path", PAGES, ids=lambda p: p.name)
def test_pages_and_commands_do_not_refer_to_uninstalled_docs(path: Path) -> None:
    assert "docs/" not in path.read_text()


def test_the_readme_commands_work_in_an_empty_folder(tmp_path: Path) -> None:
    section = (ROOT / "README.md").read_text().partition("## Try it")[2].partition("\n## ")[0]
    commands = re.findall(r"^    etcd-renumber (.*?) *(?:#.*)?$", section, re.M)
    assert len(commands) == 3
    results = [cli(*command.split(), cwd=tmp_path) for command in commands]
    assert [code for code, _, _ in results] == [0, 0, 0] and (tmp_path / "out/three-masters/RUNBOOK.md").is_file()
    documented_steps = re.findall(r"^      \d\d  .*$", section, re.M)
    assert documented_steps and [line for line in documented_steps if line[4:] not in results[1][1]] == []


def test_make_demo_prints_the_steps_and_the_next_command(tmp_path: Path) -> None:
    shutil.copy(ROOT / "Makefile", tmp_path)
    shutil.copytree(ROOT / "examples", tmp_path / "examples")
    argv = ["make", "-s", "-o", ".venv/tool", f"BIN={Path(sys.executable).parent}", "demo"]
    lines = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, check=True).stdout.splitlines()
    order = json.loads((tmp_path / "out/three-masters/change.json").read_text())["order"]
    steps = [line for line in lines if re.match(r" *\d+  ", line)]
    assert [line.split(maxsplit=2)[2] for line in steps] == [step["text"] for step in order]
    assert "init prod --from" in lines[-1]


def test_make_demo_installs_only_the_tool(tmp_path: Path) -> None:
    argv = ["make", "--dry-run", f"VENV={tmp_path}", "demo"]
    out = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    assert [line.split()[-1] for line in out.splitlines() if "pip install" in line] == ["."]


def test_no_text_refers_to_an_unpublished_package_or_repository() -> None:
    paths = [path for pattern in ("*.md", "docs/**/*.md", "generator/**/*.py") for path in ROOT.glob(pattern)]
    unpublished = re.compile(r"install '?etcd-renumber|git clone …")
    assert [path.name for path in paths if unpublished.search(path.read_text())] == []
