"""Oversized change folders and unusual facts do not harm the machine or its terminal."""

import os
from pathlib import Path

import pytest

from etcd_renumber.cli.terminal import format_problem
from etcd_renumber.inputs import limits
from etcd_renumber.model.problem import Problem
from tests.support.command_line import run


@pytest.mark.parametrize(("command", "name"), [("verify", "SHA256SUMS"), ("review", "RUNBOOK.md")])
def test_an_oversized_file_of_a_change_folder_is_not_read(command: str, name: str, tmp_path: Path) -> None:
    for file in ("SHA256SUMS", "change.json", "RUNBOOK.md"):
        (tmp_path / file).touch()
    os.truncate(tmp_path / name, limits.FOLDER_BYTES + 1)
    options = ["--allowed-signers", os.devnull] if command == "verify" else []
    assert "[file-too-large]" in run("etcd-renumber", command, tmp_path, *options, expect=2)


def test_a_message_cannot_reverse_the_text_of_the_terminal() -> None:
    assert format_problem(Problem("a\u202eb\u2067c", code="not-checked")).isascii()
