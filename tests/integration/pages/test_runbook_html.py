"""RUNBOOK.html is self-contained, and fits the screen of a phone in a real browser. Its decision fits one sheet."""

from __future__ import annotations

import re
from pathlib import Path

from harness.scenario import Scenario, hosts, make_scenario
from tests.support.browser import count_sheets, measure_layout
from tests.support.markdown_tables import tables
from tests.support.topologies import files_of


def markdown_of(scenario: Scenario) -> str:
    return (scenario.folder / "RUNBOOK.md").read_text(encoding="utf-8")


def test_html_is_one_file_without_scripts_that_fits_a_phone(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path / "change", hosts(3))
    path = scenario.folder / "RUNBOOK.html"
    text = path.read_text(encoding="utf-8")
    assert not re.search(r'<script|<link|<img|<iframe|\bsrc=|href="(?:/|\w+:)|url\(|@import', text)
    assert text.count("<table>") == len(tables(markdown_of(scenario)))
    layout, console = measure_layout(path, tmp_path, 390)
    assert layout.content_width <= layout.width == 390 and console == []


def test_everything_up_to_the_signature_prints_on_one_sheet(tmp_path: Path) -> None:
    html = files_of("whole cluster with applications")["RUNBOOK.html"]
    assert count_sheets(html[: html.index("<hr />")], tmp_path) == 1
