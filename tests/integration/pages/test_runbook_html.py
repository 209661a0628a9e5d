"""RUNBOOK.html is self-contained, and fits the screen of a phone in a real browser."""

from __future__ import annotations

import re
from pathlib import Path

from harness.scenario import Scenario, hosts, make_scenario
from tests.support.browser import measure_layout


def tables(text: str) -> list[list[list[str]]]:
    """Return each Markdown table as rows of cells. The header comes first, and the line of dashes is left out."""
    blocks = re.findall(r"(?:^\|.*\n)+", text, re.M)
    split = [[[c.strip() for c in re.split(r"(?<!\\)\|", row)[1:-1]] for row in b.splitlines()] for b in blocks]
    return [[rows[0], *rows[2:]] for rows in split]


def page_of(made: Scenario) -> str:
    return (made.folder / "RUNBOOK.md").read_text(encoding="utf-8")


def test_html_is_one_file_without_scripts_that_fits_a_phone(tmp_path: Path) -> None:
    made = make_scenario(tmp_path / "change", hosts(3))
    path = made.folder / "RUNBOOK.html"
    text = path.read_text(encoding="utf-8")
    assert not re.search(r'<script|<link|<img|<iframe|\bsrc=|href="[^#]|url\(|@import', text)
    assert text.count("<table>") == len(tables(page_of(made)))
    seen, console = measure_layout(path, tmp_path, 390)
    assert seen.content_width <= seen.width == 390 and console == []
