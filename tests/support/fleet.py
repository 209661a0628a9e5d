"""Three clusters in the current directory, and their export for Ansible."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from tests.support.command_line import run

NAMES = ("c1", "c2", "c10")
FOLDERS = [f"out/{name}" for name in NAMES]


def run_tool(*arguments: object, expect: int = 0) -> str:
    return run("etcd-renumber", *arguments, expect=expect)


def edit(path: str, old: str, new: str) -> None:
    assert old in Path(path).read_text()
    Path(path).write_text(Path(path).read_text().replace(old, new))


def make_fetched_folder(name: str) -> Path:
    digest = yaml.safe_load(Path("fleet/inventory.yml").read_text())["clusters"]["hosts"][name]["digest"]
    (folder := Path("fleet/fetched", name, digest)).mkdir(parents=True)
    return folder


@pytest.fixture
def fleet() -> None:
    edit("c1/mapping.yaml", "members:", "address_command: hook {{x}}\nmembers:")
    run_tool("render", *NAMES)
    run_tool("export", "ansible", *FOLDERS)
    (make_fetched_folder("c2") / "run.log").write_text(
        "run.sh: not reached: <script>alert(1)</script>\nrun.sh: hint: again\n"
    )
