"""The command line: what each command prints, on which stream, and its exit status."""

import json
import os
import pty
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from etcd_renumber.model.checksums import sha256
from harness.paths import EXAMPLE, ROOT
from tests.support.command_line import cli, codes

CHINESE_TABLE = "成员名称 旧IP 新IP\nmaster1 192.168.100.10 192.168.110.10\nmaster2 192.168.100.11 192.168.110.11\n"


def test_the_oldest_allowed_typer_works_with_the_current_click() -> None:
    """Up to 0.15, typer fails with click 8.2 and later, and does not exclude them."""
    (minor,) = re.findall(r'"typer>=0\.(\d+)', (ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    assert int(minor) >= 16


def test_version_and_help_are_printed() -> None:
    assert re.fullmatch(r"etcd-renumber \d+\.\d+\.\d+\S*\n", cli("--version")[1])
    code, out, _ = cli("--help")
    assert code == 0
    assert [w for w in ("init", "plan", "render", "review") if w not in out] == []


@pytest.mark.parametrize(
    "arguments", [["bogus"], ["plan"], ["render", "x", "--nope"], ["init", "x", "--cluster", "a b"]]
)
def test_wrong_usage_exits_with_2(arguments: list[str], tmp_path: Path) -> None:
    assert cli(*arguments, cwd=tmp_path)[0] == 2
    assert list(tmp_path.iterdir()) == []


def test_plan_shows_addresses_steps_and_digest_and_writes_nothing(tmp_path: Path) -> None:
    code, out, err = cli("plan", str(EXAMPLE / "mapping.yaml"), cwd=tmp_path)
    assert (code, err) == (0, "")
    rows = [line.split() for line in out.splitlines()]
    for n in range(3):
        assert [f"master{n + 1}", f"192.168.100.{10 + n}", f"192.168.110.{10 + n}"] in rows
    assert re.search(r"^ +\d+  master1  bash runbook.sh apply move$", out, re.MULTILINE)
    assert re.search(r"^digest [0-9a-f]{12}$", out, re.MULTILINE)
    assert not re.search("[0-9a-f]{64}", out) and "address_command" not in out
    assert [re.findall(r"\d+", line) for line in out.splitlines() if "tolerates" in line] == [["3", "2", "1"]]
    assert out.splitlines()[-2] == "no problems found"
    assert list(tmp_path.iterdir()) == []


def test_plan_ends_with_the_command_that_renders_the_same_plan(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "my change")
    lines = cli("plan", "my change/mapping.yaml", "--method", "bridge", cwd=tmp_path)[1].splitlines()
    label, program, *arguments = shlex.split(lines[-1])
    assert (label, program) == ("next:", "etcd-renumber")
    code, out, _ = cli(*arguments, cwd=tmp_path)
    assert code == 0 and lines[0].split()[-1] in out


def test_plan_shows_the_address_command_and_an_old_address_that_stays(tmp_path: Path) -> None:
    mapping = shutil.copytree(EXAMPLE, tmp_path / "e") / "mapping.yaml"
    text = mapping.read_text().replace("name: master2,", "name: master2, old_stays: true,")
    mapping.write_text(text + "address_command: /opt/ipam --vlan 0110\n")
    code, out, _ = cli("plan", str(mapping))
    assert code == 0 and "address_command: /opt/ipam --vlan 0110" in out.splitlines()
    rows = [line.split() for line in out.splitlines() if re.match(r"master\d +192", line)]
    assert [len(row) > 3 for row in rows] == [False, True, False]


def test_plan_counts_warnings_instead_of_reporting_no_problems(tmp_path: Path) -> None:
    manifest = shutil.copytree(EXAMPLE, tmp_path / "e") / "facts/master1/manifests/kube-scheduler.yaml"
    secret = "    env: [{name: AWS_SECRET_ACCESS_KEY, value: x}]\n    image:"
    manifest.write_text(manifest.read_text().replace("    image:", secret))
    code, out, err = cli("plan", "e", cwd=tmp_path)
    assert code == 0 and len(re.findall("^(?:warning|note): ", err, re.MULTILINE)) == 1
    assert "no problems" not in out and re.findall(r"\d+", out.splitlines()[-2]) == ["1"]


@pytest.mark.parametrize("mappings", [["a"], ["a", "b"]])
def test_render_mentions_shellcheck_on_a_terminal_only(mappings: list[str], tmp_path: Path) -> None:
    for name in mappings:
        mapping = shutil.copytree(EXAMPLE, tmp_path / name) / "mapping.yaml"
        mapping.write_text(mapping.read_text().replace("cluster: three-masters", f"cluster: {name}"))
    reader, terminal = pty.openpty()
    with open(reader, "rb", buffering=0) as screen, open(terminal, "wb") as stderr:
        argv = [sys.executable, "-m", "etcd_renumber", "render", *mappings]
        env = os.environ | {"PYTHONPATH": str(ROOT / "generator")}
        subprocess.run(argv, cwd=tmp_path, env=env, stdout=subprocess.DEVNULL, stderr=stderr, check=True)
        os.write(terminal, b"\n")  # so that the read returns even if nothing was printed
        assert b"ShellCheck" in screen.read(4096)
    code, out, err = cli("render", *mappings, cwd=tmp_path)
    assert code == 0 and "ShellCheck" not in out + err


def test_plan_reports_every_problem_and_exits_with_2(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    mapping = tmp_path / "e/mapping.yaml"
    mapping.write_text(mapping.read_text().replace("192.168.110.11", "192.168.110.10").replace("CHG-1042", "'C H'"))
    for command in ("plan", "render"):
        code, out, err = cli(command, "mapping.yaml", cwd=tmp_path / "e")
        assert (code, out) == (2, "")
        assert "error: " in err and "mapping.yaml:" in err and "hint: " in err
    assert not (tmp_path / "e/out").exists()


def test_a_missing_mapping_exits_with_2(tmp_path: Path) -> None:
    assert cli("plan", str(tmp_path / "no.yaml"))[0] == 2


def test_a_rendered_folder_passes_review_and_has_the_digest_of_plan(tmp_path: Path) -> None:
    _, plan_output, _ = cli("plan", str(EXAMPLE / "mapping.yaml"))
    code, out, _ = cli("render", str(EXAMPLE / "mapping.yaml"), "-o", "o", cwd=tmp_path)
    files = sum(path.is_file() for path in (tmp_path / "o").rglob("*"))
    assert code == 0 and f"{files} new" in out
    digest = sha256((tmp_path / "o/three-masters/change.json").read_text())[:12]
    assert f"digest {digest}" in plan_output.splitlines()
    subprocess.run(["sha256sum", "-c", "SHA256SUMS"], cwd=tmp_path / "o/three-masters", check=True)
    assert f"{files} unchanged" in cli("render", str(EXAMPLE / "mapping.yaml"), "-o", "o", cwd=tmp_path)[1]
    code, out, err = cli("review", "o/three-masters", cwd=tmp_path)
    assert code == 0 and out.startswith("o/three-masters: ")
    assert codes(err, "note") == ["library-of-this-release", "bootstrap-member", "not-rehearsed"]
    (tmp_path / "o/three-masters/RUNBOOK.md").write_text("edited")
    code, out, err = cli("review", "o/three-masters", cwd=tmp_path)
    assert (code, out) == (1, "") and "o/three-masters/RUNBOOK.md" in err
    code, _, err = cli("render", str(EXAMPLE / "mapping.yaml"), "-o", "o", cwd=tmp_path)
    assert (code, codes(err)) == (2, ["rendered-file-edited"])
    assert (tmp_path / "o/three-masters/RUNBOOK.md").read_text() == "edited"


def test_review_of_an_unrelated_folder_exits_with_2(tmp_path: Path) -> None:
    assert cli("review", str(tmp_path))[0] == 2


def test_the_committed_output_is_what_the_example_renders(tmp_path: Path) -> None:
    committed = ROOT / "out" / "three-masters"
    assert (committed / "SHA256SUMS").is_file(), "out/three-masters is part of the project"
    cli("render", str(EXAMPLE / "mapping.yaml"), "-o", "o", cwd=tmp_path)
    assert (tmp_path / "o/three-masters/SHA256SUMS").read_text() == (committed / "SHA256SUMS").read_text()
    assert cli("review", str(committed))[0] == 0


def test_init_reads_a_table_with_chinese_headers(tmp_path: Path) -> None:
    code, out, _ = cli("init", "my cluster", "--from", "-", cwd=tmp_path, stdin=CHINESE_TABLE)
    assert code == 0
    assert "master1  192.168.100.10 -> 192.168.110.10" in out
    assert "旧IP" in out and "skipped" not in out
    assert "next: etcd-renumber collect 'my cluster'" in out
    text = (tmp_path / "my cluster/mapping.yaml").read_text()
    assert "cluster: my-cluster\n" in text and "new: 192.168.110.11}" in text
    code, _, err = cli("init", "my cluster", "--from", "-", cwd=tmp_path, stdin=CHINESE_TABLE)
    assert code == 2 and "at my cluster/mapping.yaml" in err
    assert (tmp_path / "my cluster/mapping.yaml").read_text() == text


def test_init_from_a_member_list_leaves_new_addresses_empty_and_plan_refuses_them(tmp_path: Path) -> None:
    line = "e2ef974167ea1d35, started, master1, https://192.168.100.10:2380, https://192.168.100.10:2379\n"
    assert cli("init", "c", "--cluster", "prod", "--from", "-", cwd=tmp_path, stdin=line)[0] == 0
    text = (tmp_path / "c/mapping.yaml").read_text()
    assert "new: }  # TODO: new address" in text and "cluster: prod" in text
    code, _, err = cli("plan", "c/mapping.yaml", cwd=tmp_path)
    assert code == 2 and "mapping.yaml:" in err


def test_init_without_a_table_gives_a_mapping_to_fill_in(tmp_path: Path) -> None:
    code, out, _ = cli("init", "c", cwd=tmp_path)
    assert code == 0 and (tmp_path / "c/mapping.yaml").is_file()
    assert re.search(r"^next: .+ etcd-renumber collect c$", out, re.MULTILINE), "the members must be added first"


def test_init_names_every_line_it_cannot_read_and_writes_nothing(tmp_path: Path) -> None:
    code, out, err = cli("init", "c", "--from", "-", cwd=tmp_path, stdin="a 192.168.1.300 1.1.1.1\n1.2.3.4 1.2.3.5\n")
    assert (code, out) == (2, "") and err.count("error: ") == 2 and err.count("hint: ") == 1
    assert cli("init", "c", "--from", "none.csv", cwd=tmp_path)[0] == 2
    (tmp_path / "b").write_bytes(b"\xff\xfe")
    assert cli("init", "c", "--from", "b", cwd=tmp_path)[0] == 2
    assert not (tmp_path / "c").exists()


def test_the_example_is_complete_and_overwrites_nothing(tmp_path: Path) -> None:
    assert cli("init", "e", "--example", cwd=tmp_path)[0] == 0
    assert cli("plan", "e/mapping.yaml", cwd=tmp_path)[0] == 0
    code, _, err = cli("init", "e", "--example", cwd=tmp_path)
    assert code == 2 and err.count("error: ") == len([p for p in EXAMPLE.rglob("*") if p.is_file()])
    assert cli("init", "f", "--example", "--cluster", "x", cwd=tmp_path)[0] == 2


def test_the_planned_commands_work_in_the_folder_of_a_runbook(tmp_path: Path) -> None:
    assert cli("render", str(EXAMPLE / "mapping.yaml"), cwd=tmp_path)[0] == 0
    host_folder = tmp_path / "out" / "three-masters" / "hosts" / "master1"
    result = subprocess.run(
        ["bash", "runbook.sh", "phases"], cwd=host_folder, capture_output=True, text=True, check=False
    )
    order = json.loads((host_folder.parents[1] / "change.json").read_text())["order"]
    assert (result.returncode, result.stderr) == (0, "")
    assert result.stdout.split() == [line["phase"] for line in order if line["host"] == "master1" and line["phase"]]
