"""The linters as tests, and the few rules of this project that no linter knows."""

import ast
import re
import subprocess
import sys
from pathlib import Path

import pytest

from etcd_renumber.methods import METHODS
from harness.paths import ROOT
from tests.support.topologies import TOPOLOGIES, files_of, runbooks_of

BIN = Path(sys.executable).parent
SHELL = [
    *sorted(str(p.relative_to(ROOT)) for p in (ROOT / "templates").rglob("*.sh")),
    *sorted(str(p.relative_to(ROOT)) for p in (ROOT / "generator").rglob("*.*sh")),
    "tests/bare_debian.sh",
    "tests/prerequisites.sh",
    ".ci/run",
]
BASH_TEMPLATES = sorted(str(p.relative_to(ROOT)) for p in (ROOT / "templates").rglob("*") if ".sh" in p.suffixes)
WIDTH = 100
GENERATOR = ROOT / "generator" / "etcd_renumber"
REHEARSAL = GENERATOR / "rehearsal"
PYTHON = sorted(GENERATOR.rglob("*.py"))

LINTERS = [
    ["ruff", "check", "."],
    ["ruff", "format", "--check", "."],
    ["mypy"],
    ["lint-imports", "--no-cache"],
    ["shfmt", "-i", "2", "-ci", "-d", *SHELL],
]


@pytest.mark.parametrize("command", LINTERS, ids=[" ".join(c[:2]) for c in LINTERS])
def test_linter_passes(command: list[str]) -> None:
    ran = subprocess.run([str(BIN / command[0]), *command[1:]], cwd=ROOT, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr


# Each of these files is a part of a larger script, so ShellCheck cannot see where its names are defined or used. These
# checks are not excluded for lib/ as a whole, below, or for the rendered scripts.
NEEDS_WHOLE_SCRIPT = "SC2154,SC2034,SC2153,SC2329,SC2317"
SHELLCHECK = [str(BIN / "shellcheck"), "--norc", "--shell=bash"]


def test_shellcheck_passes_for_each_file_outside_the_library() -> None:
    files = [name for name in SHELL if not name.startswith("templates/lib/")]
    command = [*SHELLCHECK, f"--exclude={NEEDS_WHOLE_SCRIPT}", *files]
    ran = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stdout


def test_shellcheck_passes_for_the_library_as_one_program() -> None:
    """`render` does not check the library. A runbook is appended, because it uses functions and variables."""
    parts = {path.name: path.read_text() for path in sorted((ROOT / "templates/lib").glob("*.sh"))}
    parts["runbook.sh"] = runbooks_of("rolling")["hosts/master1/runbook.sh"]
    places = [f"{name}:{n}" for name, text in parts.items() for n in range(1, text.count("\n") + 1)]
    # These two report optional arguments that only the runbooks of other topologies pass.
    command = [*SHELLCHECK, "--exclude=SC2119,SC2120", "--format=gcc", "-"]
    ran = subprocess.run(command, input="".join(parts.values()), capture_output=True, text=True, check=False)
    findings = re.sub(r"(?m)^-:(\d+)", lambda match: places[int(match[1]) - 1], ran.stdout)
    assert ran.returncode == 0, findings + ran.stderr


@pytest.mark.parametrize("name", BASH_TEMPLATES)
def test_bash_templates_fit_in_100_columns(name: str) -> None:
    """Jinja's own syntax does not count. What it inserts is measured in the rendered scripts."""
    text = (ROOT / name).read_text()
    if name.endswith(".j2"):
        text = re.sub(r"\{\{.*?\}\}|\{%.*?%\}|(?<!\$)\{#.*?#\}", "", text, flags=re.DOTALL)
    assert [line for line in text.splitlines() if len(line) > WIDTH] == []


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_rendered_runbooks_fit_in_100_columns_and_pass_shfmt(topology: str) -> None:
    # There is no reconnect.sh if no member moves.
    reconnect = {path: text for path, text in files_of(topology).items() if path == "reconnect.sh"}
    for path, text in {**runbooks_of(topology), **reconnect}.items():
        assert [line for line in text.splitlines() if len(line) > WIDTH] == [], path
        command = [str(BIN / "shfmt"), "-i", "2", "-ci", "-d"]
        ran = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
        assert ran.returncode == 0, path + ran.stdout + ran.stderr


@pytest.mark.parametrize("name", SHELL)
def test_no_jinja_in_bash(name: str) -> None:
    text = (ROOT / name).read_text()
    assert [mark for mark in ("{{", "{%", "{#") if mark in text.replace("${#", "")] == []


@pytest.mark.parametrize("name", [n for n in SHELL if n.startswith("templates/")])
def test_no_assignment_ends_the_script_because_its_reader_left_first(name: str) -> None:
    """`x=$(command | head -n 1)` under pipefail: command dies of SIGPIPE now and then, and errexit ends the script."""
    lines = (ROOT / name).read_text().splitlines()
    assert [
        line for line in lines if "=$(" in line and ("| head" in line or "| grep -q" in line) and "|| true" not in line
    ] == []


@pytest.mark.parametrize("path", PYTHON, ids=lambda p: p.stem)
def test_only_the_command_line_prints_or_exits(path: Path) -> None:
    calls = {ast.unparse(n.func) for n in ast.walk(ast.parse(path.read_text())) if isinstance(n, ast.Call)}
    if not {GENERATOR / "cli", REHEARSAL} & set(path.parents):
        assert not calls & {"print", "sys.exit", "exit", "quit", "typer.echo"}


@pytest.mark.parametrize(
    "path", [p for p in PYTHON if GENERATOR / "methods" not in p.parents], ids=lambda p: str(p.relative_to(ROOT))
)
def test_only_methods_depend_on_the_name_of_a_method(path: Path) -> None:
    """Differences between methods are fields of `Method`. Other code must not compare a method's name."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Compare | ast.MatchValue):
            words = {n.value for n in ast.walk(node) if isinstance(n, ast.Constant)}
            assert not words & METHODS.keys(), ast.unparse(node)
        elif isinstance(node, ast.Dict):
            words = {key.value for key in node.keys if isinstance(key, ast.Constant)}
            assert len(words & METHODS.keys()) < 2, ast.unparse(node)


@pytest.mark.parametrize("name", [n for n in SHELL if n.startswith("templates/")])
def test_no_bash_depends_on_the_name_of_a_method(name: str) -> None:
    assert [line for line in (ROOT / name).read_text().splitlines() if "[[" in line and "$METHOD" in line] == []
