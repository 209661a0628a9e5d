"""Every problem has a stable code."""

from __future__ import annotations

import ast
import re

from harness.paths import ROOT

GENERATOR = ROOT / "generator"
KEBAB_CASE = re.compile(r"[a-z0-9]+(-[a-z0-9]+)+")


def has_valid_code(call: ast.Call) -> bool:
    code = next((keyword.value for keyword in call.keywords if keyword.arg == "code"), None)
    if isinstance(code, ast.Constant):
        return bool(KEBAB_CASE.fullmatch(str(code.value)))
    return code is not None


def test_every_problem_has_a_code() -> None:
    calls = [
        (path, node)
        for path in GENERATOR.rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(node, ast.Call) and ast.unparse(node.func) in ("Problem", "reading.refuse")
    ]
    assert calls
    assert [f"{path}:{call.lineno}" for path, call in calls if not has_valid_code(call)] == []
