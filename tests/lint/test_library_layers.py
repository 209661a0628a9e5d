"""The bash library has layers. docs/design/architecture.md has their map."""

from __future__ import annotations

import re
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

from harness.paths import ROOT, TEMPLATES
from tests.support.bash_tree import functions, references

LIBRARY = TEMPLATES / "lib"
# The folders, from the lowest layer to the highest. "." has all.sh and main.sh.
LAYERS = (
    "core",
    "host",
    "network",
    "etcd",
    "kubernetes",
    "endpoint",
    "references",
    "plugins",
    "inspect",
    "methods",
    ".",
)


def calls_between_files(library: Path) -> list[tuple[Path, str, Path]]:
    """Return the calling file, the function and its file. A function that is passed as an argument counts too."""
    files = sorted(library.rglob("*.sh"))
    file_of = {name: file for file in files for name in functions((file,))}
    return [
        (file.relative_to(library), name, file_of[name].relative_to(library))
        for file in files
        for name in sorted(set().union(*references(file).values()))
        if file_of.get(name, file) != file
    ]


def upward_calls(library: Path) -> list[str]:
    return [
        f"{caller} calls {name} in {callee}"
        for caller, name, callee in calls_between_files(library)
        if LAYERS.index(str(caller.parent)) < LAYERS.index(str(callee.parent))
    ]


def files_in_a_cycle(library: Path) -> set[str]:
    graph = TopologicalSorter()
    for caller, _, callee in calls_between_files(library):
        graph.add(str(caller), str(callee))
    try:
        graph.prepare()
    except CycleError as error:
        return set(error.args[1])
    return set()


def write_library(directory: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text(text)
    return directory


def test_no_file_calls_a_higher_layer() -> None:
    assert upward_calls(LIBRARY) == []


def test_no_files_call_each_other_in_a_cycle() -> None:
    assert files_in_a_cycle(LIBRARY) == set()


def test_every_folder_is_a_layer_on_the_map() -> None:
    assert {str(file.relative_to(LIBRARY).parent) for file in LIBRARY.rglob("*.sh")} == set(LAYERS)
    rows = re.findall(r"(?m)^\| `lib/(\w+)/` \|", (ROOT / "docs/design/architecture.md").read_text())
    assert (*reversed(rows), ".") == LAYERS


@pytest.mark.parametrize("use", ["high", 'echo "$(high)"', "require 3 high", "cat < <(high)", "trap 'high 1' HUP"])
def test_a_call_to_a_higher_layer_is_found(tmp_path: Path, use: str) -> None:
    library = write_library(tmp_path, {"core/a.sh": f"low() {{ {use}; }}", "etcd/b.sh": "high() { low; }"})
    assert upward_calls(library) == ["core/a.sh calls high in etcd/b.sh"]


def test_a_cycle_inside_a_layer_is_found(tmp_path: Path) -> None:
    library = write_library(tmp_path, {"core/a.sh": "one() { two; }", "core/b.sh": "two() { one; }"})
    assert files_in_a_cycle(library) == {"core/a.sh", "core/b.sh"}
