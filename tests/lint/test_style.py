"""Runs the linters, and checks the few project rules that no linter covers."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest

from etcd_renumber.methods import METHODS
from etcd_renumber.render.library import library_files
from harness.paths import ROOT
from tests.support.topologies import TOPOLOGIES, files_of, runbooks_of

BIN = Path(sys.executable).parent
SHELL = [
    *sorted(str(p.relative_to(ROOT)) for p in (ROOT / "templates").rglob("*.sh")),
    *sorted(str(p.relative_to(ROOT)) for p in (ROOT / "generator").rglob("*.*sh")),
    "single_file/launcher.sh",
    "tests/bare_debian.sh",
    "tests/old_programs.sh",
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
    result = subprocess.run(
        [str(BIN / command[0]), *command[1:]], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stdout + result.stderr


# Each of these files is a part of a larger script, so ShellCheck cannot see where its names are defined or used. These
# checks are not excluded for lib/ as a whole, below, or for the rendered scripts.
NEEDS_WHOLE_SCRIPT = "SC2154,SC2034,SC2153,SC2329,SC2317"
SHELLCHECK = [str(BIN / "shellcheck"), "--norc", "--shell=bash"]


def test_shellcheck_passes_for_each_file_outside_the_library() -> None:
    files = [name for name in SHELL if not name.startswith("templates/lib/")]
    command = [*SHELLCHECK, f"--exclude={NEEDS_WHOLE_SCRIPT}", *files]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout


def test_shellcheck_passes_for_the_library_as_one_program() -> None:
    """`render` does not check the library. A runbook is appended, because it uses functions and variables."""
    parts = dict(library_files())
    parts["runbook.sh"] = runbooks_of("rolling")["hosts/master1/runbook.sh"]
    locations = [f"{name}:{n}" for name, text in parts.items() for n in range(1, text.count("\n") + 1)]
    # These two report optional arguments that only the runbooks of other topologies pass.
    command = [*SHELLCHECK, "--exclude=SC2119,SC2120", "--format=gcc", "-"]
    result = subprocess.run(command, input="".join(parts.values()), capture_output=True, text=True, check=False)
    findings = re.sub(r"(?m)^-:(\d+)", lambda match: locations[int(match[1]) - 1], result.stdout)
    assert result.returncode == 0, findings + result.stderr


def test_bash_templates_fit_in_100_columns() -> None:
    """Jinja's own syntax does not count. What it inserts is measured in the rendered scripts."""
    offending = []
    for name in BASH_TEMPLATES:
        text = (ROOT / name).read_text()
        if name.endswith(".j2"):
            text = re.sub(r"\{\{.*?\}\}|\{%.*?%\}|(?<!\$)\{#.*?#\}", "", text, flags=re.DOTALL)
        offending += [f"{name}: {line}" for line in text.splitlines() if len(line) > WIDTH]
    assert offending == []


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_rendered_runbooks_fit_in_100_columns_and_pass_shfmt(topology: str) -> None:
    # There is no reconnect.sh if no member moves.
    reconnect = {path: text for path, text in files_of(topology).items() if path == "reconnect.sh"}
    for path, text in {**runbooks_of(topology), **reconnect}.items():
        assert [line for line in text.splitlines() if len(line) > WIDTH] == [], path
        command = [str(BIN / "shfmt"), "-i", "2", "-ci", "-d"]
        result = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
        assert result.returncode == 0, path + result.stdout + result.stderr


def lines_of(names: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield the location and the text of each line of these files."""
    for name in names:
        for number, line in enumerate((ROOT / name).read_text().splitlines(), start=1):
            yield f"{name}:{number}", line


def nodes_outside(*packages: Path) -> Iterator[tuple[str, ast.expr | ast.pattern]]:
    """Yield each expression and pattern of the Python source outside these packages, with its location."""
    for path in PYTHON:
        if set(packages).isdisjoint(path.parents):
            for node in ast.walk(ast.parse(path.read_text())):
                if isinstance(node, ast.expr | ast.pattern):
                    yield f"{path.relative_to(ROOT)}:{node.lineno}", node


def test_no_jinja_in_bash() -> None:
    jinja = re.compile(r"\{\{|\{%|(?<!\$)\{#")
    assert [location for location, line in lines_of(SHELL) if jinja.search(line)] == []


def test_no_assignment_can_fail_with_sigpipe() -> None:
    """In `x=$(command | head -n 1)`, the command sometimes dies of SIGPIPE. With pipefail, the script then exits."""
    offending = [
        location
        for location, line in lines_of(name for name in SHELL if name.startswith("templates/"))
        if "=$(" in line and ("| head" in line or "| grep -q" in line) and "|| true" not in line
    ]
    assert offending == []


def test_only_the_command_line_prints_or_exits() -> None:
    forbidden = {"print", "sys.exit", "exit", "quit", "typer.echo"}
    offending = [
        location
        for location, node in nodes_outside(GENERATOR / "cli", REHEARSAL)
        if isinstance(node, ast.Call) and ast.unparse(node.func) in forbidden
    ]
    assert offending == []


def depends_on_method_name(node: ast.AST) -> bool:
    """Return whether the node compares a value with a method's name, or is a dict with several such names as keys."""
    if isinstance(node, ast.Compare | ast.MatchValue):
        return any(isinstance(child, ast.Constant) and child.value in METHODS for child in ast.walk(node))
    if isinstance(node, ast.Dict):
        keys = {key.value for key in node.keys if isinstance(key, ast.Constant)}
        return len(keys & METHODS.keys()) >= 2
    return False


def test_only_methods_depend_on_the_name_of_a_method() -> None:
    """Differences between methods are fields of `Method`. Other code must not compare a method's name."""
    assert [location for location, node in nodes_outside(GENERATOR / "methods") if depends_on_method_name(node)] == []
