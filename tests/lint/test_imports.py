"""Code that several test modules need belongs in tests/support or in a conftest.py."""

import ast
from collections.abc import Iterator
from pathlib import Path

from harness.paths import ROOT

TESTS = ROOT / "tests"


def imports_of(path: Path) -> Iterator[str]:
    """Yield the dotted name of everything that a file imports. A relative import yields only the part that it names."""
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from (f"{node.module or ''}.{alias.name}" for alias in node.names)


def test_no_test_module_is_imported() -> None:
    test_modules = {path.stem for path in TESTS.rglob("test_*.py")}
    offending = [
        f"{path.relative_to(ROOT)}: {name}"
        for path in sorted(TESTS.rglob("*.py"))
        for name in imports_of(path)
        if test_modules.intersection(name.split("."))
    ]
    assert offending == []
