"""RUNBOOK.md shows the contacts and the time from the mapping, or a hint if they are missing."""

from __future__ import annotations

import json
import re
from html import unescape
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.plan import from_json
from etcd_renumber.render.change_folder import render
from harness.paths import ROOT
from harness.scenario import Scenario, hosts, make_scenario
from tests.support.problem_matcher import Expected

PAGES = {"the short runbook": {}, "another runbook": {"objects": "kubeadm"}, "a bridge": {"method": "bridge"}}
for_each_page = pytest.mark.parametrize("keys", PAGES.values(), ids=PAGES.keys())


def text_beside(scenario: Scenario, title: str) -> str:
    """Return the visible text of RUNBOOK.html beside this title."""
    text = (scenario.folder / "RUNBOOK.html").read_text(encoding="utf-8")
    cell = re.search(rf"<td><strong>{title}</strong></td>\s*<td>(.*?)</td>", text, re.S)
    assert cell, title
    return unescape(re.sub(r"<br />\n", "\n", cell[1]))


TEXTS = {
    "a name and a number": "Ann Smith, +49 30 1234-56",
    "a pipe": "Ann | Ben",
    "a pipe after a backslash": r"a\|b \ ",
    "asterisks, underscores and tildes": "*Ann* _Ben_ **x** ~~no~~ a_b_c",
    "HTML tags": "<script>alert(1)</script> <b>Ann</b> <br> a < b",
    "backticks": "call `ann` or ``ben``",
    "link syntax": "[Ann](javascript:alert(1)) ![x](http://x/y) ]",
    "HTML entities": "Smith &amp; &copy; Jones & Co",
    "a line break": "Ann: 1234\nBen: 5678",
    "heading and list syntax": "# 1\n- x\n1. y",
    "dollar signs": "$x$ at $5",
    "a very long word": "x" * 5000,
    "other alphabets": "王小明 Ünal Ødegård 🙂",
}


@for_each_page
@pytest.mark.parametrize("text", TEXTS.values(), ids=TEXTS.keys())
def test_contacts_are_shown_unchanged(tmp_path: Path, keys: dict[str, str], text: str) -> None:
    scenario = make_scenario(tmp_path, hosts(1), contacts={"decides": text, "on_call": "B"}, window=text, **keys)
    assert [text_beside(scenario, t) for t in ("When", "Decides on a rollback", "On call")] == [
        text.strip(),
        text.strip(),
        "B",
    ]
    page = (scenario.folder / "RUNBOOK.md").read_text(encoding="utf-8")
    rows = [line for line in page.splitlines() if line.startswith(("| **When**", "| **Decides"))]
    assert [len(re.findall(r"(?<!\\)\|", row)) for row in rows] == [3, 3], "a row of two cells"
    assert from_json(scenario.change.json).json == scenario.change.json


@for_each_page
def test_without_contacts_the_page_names_the_key_to_add_and_has_no_blanks(tmp_path: Path, keys: dict[str, str]) -> None:
    scenario = make_scenario(tmp_path, hosts(1), contacts={"on_call": "Ben"}, **keys)
    assert "<code>window</code>" in text_beside(scenario, "When")
    assert "<code>contacts.decides</code>" in text_beside(scenario, "Decides on a rollback")
    assert text_beside(scenario, "On call") == "Ben"
    assert "fill in" not in (scenario.folder / "RUNBOOK.md").read_text(encoding="utf-8")


def test_change_json_has_the_keys_only_if_the_mapping_has_them(tmp_path: Path) -> None:
    without = json.loads(make_scenario(tmp_path / "a", hosts(1)).change.json)
    with_both = json.loads(make_scenario(tmp_path / "b", hosts(1), contacts={"decides": "A"}, window="now").change.json)
    assert not {"contacts", "window"} & without["mapping"].keys() and without["format"] == 1
    assert (with_both["mapping"].pop("contacts"), with_both["mapping"].pop("window")) == ({"decides": "A"}, "now")
    assert with_both["mapping"] == without["mapping"]


REFUSED = {
    "nothing": ("window: ''", Expected("empty-value", key="window")),
    "only a name": ("contacts: Ann", Expected("wrong-type", "'Ann'", key="contacts", hint="decides")),
    "another key": (
        "contacts: {oncall: Ann}",
        Expected("unknown-key", "oncall", key="contacts.oncall", hint="on_call"),
    ),
    "a lone surrogate": (r'window: "\ud83d"', Expected("unpaired-surrogate", r"'\ud83d'", key="window")),
}


@pytest.mark.parametrize("case", REFUSED)
def test_invalid_contacts_are_refused_with_their_location(case: str, tmp_path: Path) -> None:
    line, expected = REFUSED[case]
    path = tmp_path / "mapping.yaml"
    path.write_text(f"cluster: a\nchange: b\n{line}\nmembers: [{{name: m, old: 10.0.0.1, new: 10.0.0.2}}]\n")
    with pytest.raises(Refused) as refused:
        load_mapping(path)
    (problem,) = refused.value.problems
    assert problem == expected and problem.hint
    assert problem.place.startswith(f"{path}:3:")


def test_a_change_json_of_the_first_release_is_still_read(tmp_path: Path) -> None:
    change = from_json((ROOT / "tests/data/released.json").read_text(encoding="utf-8"))
    assert [line.command for line in change.order if line.kind == "phase"][:1] == ["bash runbook.sh apply preflight"]
    assert render(change) == render(from_json(change.json))


def test_each_step_shows_its_command(tmp_path: Path) -> None:
    order = json.loads(make_scenario(tmp_path, hosts(2)).change.json)["order"]
    assert {line["command"] for line in order if line["kind"] == "address"} == {""}
    assert {line["command"] for line in order if line["phase"] == "move"} == {"bash runbook.sh apply move"}
