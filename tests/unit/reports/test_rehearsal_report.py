"""The report, the chart and the `review` result of a rehearsal, tested with sample records."""

from __future__ import annotations

import re
import xml.etree.ElementTree as ET
from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.cli.review import check_rehearsal
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.run import Run, StepRecord, from_json, to_json
from etcd_renumber.reports.change_report import render_change_report
from etcd_renumber.reports.chart import build_timeline, text_timeline
from etcd_renumber.reports.run_report import (
    headline_figures,
    rehearsal_verdict,
    render_html_report,
    render_rehearsal_pages,
)
from harness.scenario import Scenario, hosts, make_scenario
from tests.support.fake_evidence import FakeEvidence
from tests.support.rehearsal_records import FAILED, LOAD, sample_run


def test_a_run_survives_a_json_round_trip() -> None:
    for run in (sample_run(), FAILED, sample_run(options=("--crash",), load=None)):
        assert from_json(to_json(run)) == run
    for text in ("", "[]", "{}", '{"format": 2}', to_json(sample_run()).replace('"acked"', '"asked"')):
        with pytest.raises(ValueError):
            from_json(text)


def test_every_command_is_listed_below_its_step_as_it_was_printed() -> None:
    stop, kill = "systemctl stop kubelet", "kill -TERM 17"
    moves = (
        StepRecord(8, "master2", "phase", "move", 10.0, 9.0, exit=137, expected=137, note="drill: killed", ran=(stop,)),
        StepRecord(8, "master2", "phase", "move", 20.0, 9.0, ran=(stop, kill)),
        StepRecord(9, "master2", "phase", "release", 30.0, 2.0),
    )
    text = render_rehearsal_pages(sample_run(lines=moves))["COMMANDS.md"]
    first, second = text.partition("## Step 8: master2, move (drill: killed)\n\n")[2].split(
        "## Step 8: master2, move\n\n"
    )
    assert first == f"    {stop}\n\n" and second == f"    {stop}\n    {kill}\n"
    assert "release" not in text and from_json(to_json(sample_run(lines=moves))).lines == moves


def test_the_pages_contain_the_results_that_a_ticket_needs() -> None:
    pages = render_rehearsal_pages(sample_run())
    text, html = pages["REPORT.md"], pages["REPORT.html"]
    for value in (
        "2,400",
        "0.42 s",
        "ab" * 32,
        "0123456789ab",
        "3.4.23: asked for",
        *dict(headline_figures(sample_run())),
    ):
        assert value in text and value in html
    assert re.findall(r"^\w+|\d[\d,.]+", rehearsal_verdict(sample_run())) == ["passed", "2,400", "0.42"]
    assert rehearsal_verdict(sample_run()) in text
    assert "| 7 | master1 | move | 9.0 | 0 | 0.42 | 90 | 3 |  |" in text
    assert "| master1 | 192.168.100.10 → 192.168.110.10 | https://192.168.100.10:2380 |" in text


def test_a_page_is_self_contained() -> None:
    html = render_rehearsal_pages(sample_run())["REPORT.html"]
    assert re.findall(r"(?:src|href)=|url\(|@import|<script|https?://(?!192\.168\.)", html) == []


def test_runbook_output_is_escaped() -> None:
    pages = render_rehearsal_pages(FAILED)
    assert "<script>" not in pages["REPORT.html"] and "&lt;script&gt;alert(1)" in pages["REPORT.html"]
    assert f"FAILED: {FAILED.faults[0]}" in pages["REPORT.md"]
    assert "    <script>alert(1)</script> | x" in pages["REPORT.md"], "indented text is code, not markup"


@pytest.mark.parametrize("width", [960.0, 358.0])
def test_all_chart_elements_are_within_its_bounds(width: float) -> None:
    timeline = build_timeline(sample_run(), width)
    assert len(timeline.blocks) == 6 and len(timeline.marks) == 3 and len(timeline.lanes) == 3
    assert all(timeline.left <= b.x and b.x + b.width <= width for b in timeline.blocks)
    assert all(b.y + timeline.lane <= timeline.height for b in timeline.blocks)
    assert all(0 <= t.x <= width for t in timeline.ticks)
    points = [float(x) for x in re.findall(r"L([\d.]+) ", timeline.area)]
    assert timeline.left <= min(points) and max(points) <= width


def test_a_drill_and_a_failure_have_distinct_colours() -> None:
    drill = StepRecord(7, "master1", "phase", "move", 1.0, 1.0, exit=137, expected=137)
    kinds = [
        b.kind for b in build_timeline(sample_run(lines=(drill, replace(drill, exit=5, expected=0))), 960.0).blocks
    ]
    assert kinds == ["drill", "bad"]


def test_a_step_that_no_host_has_started_is_not_drawn() -> None:
    unstarted = StepRecord(7, "-", "phase", "restore", 1.0, 0.0, exit=-1, tries=0)
    assert build_timeline(sample_run(lines=(unstarted,)), 960.0).blocks == ()


def test_the_text_chart_has_one_row_per_host() -> None:
    rows = text_timeline(sample_run(), LOAD, columns=40)
    assert rows[0] == "writes   " + "█" * 40
    assert rows[1] == "master1  aa        bbbbbbbbb"
    assert rows[-1].endswith(" 1.0 s; a preflight, b move")


def review_rehearsal(run: Run | None, tmp_path: Path) -> Problem:
    (tmp_path / "SHA256SUMS").write_text("x  y\n")
    return check_rehearsal(run, tmp_path)


def test_review_reports_whether_these_files_were_rehearsed_and_the_result(tmp_path: Path) -> None:
    checksum = sha256("x  y\n")
    assert review_rehearsal(None, tmp_path).code == "not-rehearsed"
    stale = review_rehearsal(sample_run(), tmp_path)
    assert stale.code == "rehearsal-outdated" and stale.severity == "note" and "etcd-renumber rehearse" in stale.hint
    passed = review_rehearsal(sample_run(folder_sha256=checksum, options=("--crash",)), tmp_path)
    assert (passed.code, passed.severity) == ("rehearsal-passed", "note")
    assert all(value in passed.fact for value in ("2030-01-02T03:04:05Z", "--crash", "2,400"))
    failed = review_rehearsal(replace(FAILED, folder_sha256=checksum), tmp_path)
    assert (failed.code, failed.severity) == ("rehearsal-failed", "warning") and FAILED.faults[0] in failed.fact


# --- the change beside its rehearsal ---


@pytest.fixture
def scenario(tmp_path: Path) -> Scenario:
    rendered = make_scenario(tmp_path, hosts(3))
    FakeEvidence(rendered)
    return rendered


def write_rehearsal(scenario: Scenario, run: Run) -> None:
    (scenario.folder / "rehearsal").mkdir()
    (scenario.folder / "rehearsal" / "run.json").write_text(to_json(run))


def step_rows(html: str) -> list[list[str]]:
    """Return the cells of the table of steps."""
    table = html[html.index('<table class="lines') :]
    table = table[: table.index("</table>") + 8]
    return [[cell.text or "" for cell in row] for row in ET.fromstring(table).iter("tr")]


def test_real_steps_are_shown_beside_the_rehearsed_ones(scenario: Scenario) -> None:
    checksum = sha256((scenario.folder / "SHA256SUMS").read_text())
    lines = (StepRecord(11, "master1", "phase", "move", at=10.0, seconds=9.0, gap=0.42),)
    write_rehearsal(scenario, sample_run(folder_sha256=checksum, lines=lines))
    files, _ = render_change_report(scenario.folder)
    move = next(r for r in step_rows(files["REPORT.html"]) if r[0] == "11")
    assert move == [
        "11", "master1", "move", "ann@jump", "2030-01-02 03:11:00", "29.8", "0", "1", "9.0", "0", "0.42", "",
    ]  # fmt: skip
    assert files["REPORT.html"].count("<figure>") == 2
    assert f"2030-01-02T03:04:05Z: {rehearsal_verdict(sample_run())}" in files["REPORT.md"]


def test_a_rehearsal_of_other_files_does_not_count(scenario: Scenario) -> None:
    write_rehearsal(scenario, sample_run())
    files, _ = render_change_report(scenario.folder)
    assert files["REPORT.html"].count("<figure>") == 1 and rehearsal_verdict(sample_run()) not in files["REPORT.md"]
    assert "not rehearsed" in files["REPORT.html"] and "not rehearsed" in files["REPORT.md"]


def test_a_change_without_load_has_a_chart_of_its_phases(scenario: Scenario) -> None:
    html = render_change_report(scenario.folder)[0]["REPORT.html"]
    phases = sum(line.kind == "phase" for line in scenario.change.order)
    assert html.count("<svg") == 2 and html.count('class="block') == 2 * phases and 'class="area"' not in html
    assert (
        render_html_report(sample_run(kind="change", load=None, faults=("x",))).count('<section class="faults">') == 1
    )


def test_a_narrow_block_shows_its_step_number_and_the_legend_its_phase() -> None:
    assert [b.label for b in build_timeline(sample_run(), 700).blocks] == ["1", "2", "3", "move", "move", "move"]
    legend = re.findall(r'<span class="key (\w+)">[^<:]+: ([^<]+)</span>', render_html_report(sample_run()))
    assert legend == [("reads", "preflight"), ("changes", "move")]
