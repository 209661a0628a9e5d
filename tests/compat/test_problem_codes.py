"""Each released problem code is still in the program that printed it. The tests of each check cover its meaning."""

from __future__ import annotations

import ast
import re

import pytest
import yaml

from harness.paths import ROOT
from tests.support.release_archives import ARCHIVES
from tests.support.script_text import code_of, missing_words

RELEASED: dict[str, list[str]] = yaml.safe_load((ARCHIVES / "problem_codes.yaml").read_text())
TOOL = "etcd-renumber"
# The library builds these codes from a variable.
COMPOSED = {"node-not-working": "$scope-not-working", "cluster-not-working": "$scope-not-working"}
# Example: run.sh exited with status 1 [run-sh-failed]
MESSAGE_WITH_CODE = re.compile(r".* \[([a-z0-9-]+)\]")


def test_the_tool_keeps_its_codes() -> None:
    strings = {
        node.value
        for path in (ROOT / "generator").rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(node, ast.Constant) and isinstance(node.value, str)
    }
    in_messages = {match[1] for text in strings if (match := MESSAGE_WITH_CODE.fullmatch(text))}
    assert set(RELEASED[TOOL]) - strings - in_messages == set()


@pytest.mark.parametrize("script", [name for name in RELEASED if name != TOOL])
def test_a_script_keeps_its_codes(script: str) -> None:
    text = code_of(script)
    missing = missing_words(" ".join(RELEASED[script]), text)
    assert [code for code in missing if code not in COMPOSED or COMPOSED[code] not in text] == []
