"""Words from the mapping and the facts reach Ansible and Markdown unchanged, as text."""

from __future__ import annotations

import json
import shlex
from html import unescape
from pathlib import Path

import cmarkgfm
import pytest
import yaml

from etcd_renumber.export.ansible import export_fleet
from harness.scenario import hosts, make_scenario, manifests, render_scenario
from tests.support.edited_example import pod
from tests.support.fake_evidence import FakeEvidence, report_of

WORDS = ["/opt/change", "0110", "yes", "1.10", "off", "22:00", "*", "~", "{{7*7}}", "$HOME", "'a'", '"', "\\n", "größe"]


def export_example(tmp: Path) -> Path:
    export_fleet([make_scenario(tmp, hosts(1), address_command=" ".join(WORDS)).folder], tmp / "fleet")
    return tmp / "fleet"


def test_the_export_tags_the_command_once_and_quotes_each_word(tmp_path: Path) -> None:
    document = yaml.compose((export_example(tmp_path) / "changes" / "test.yml").read_text(encoding="utf-8"))
    (command,) = (value for key, value in document.value if key.value == "address_command")
    assert command.tag == "!unsafe"
    assert [(word.value, word.style, word.tag) for word in command.value] == [
        (word, '"', "tag:yaml.org,2002:str") for word in WORDS
    ]


def github_html_of(folder: Path) -> str:
    """Return the HTML of RUNBOOK.md. cmark replaces a raw tag with a comment, so text that became a tag is missing."""
    return unescape(
        cmarkgfm.markdown_to_html_with_extensions((folder / "RUNBOOK.md").read_text("utf-8"), extensions=["table"])
    )


def test_a_file_name_and_a_value_of_the_facts_stay_text(tmp_path: Path) -> None:
    (host,) = hosts(1)
    file, image = "x <script>.yaml", f"{host.old}/a`b`*c*|d:1"
    text = pod("x", "x").replace("'x:1'", json.dumps(image))
    page = github_html_of(render_scenario(tmp_path, [host], {host.name: manifests(host, [host]) | {file: text}}).folder)
    assert file in page and image in page


@pytest.mark.parametrize(("method", "count"), [("restore", 1), ("rolling", 3)])
def test_a_path_of_the_facts_stays_text_and_one_word_of_a_command(method: str, count: int, tmp_path: Path) -> None:
    members, path = hosts(count), "/data/a`b` <i>"
    facts = {host.name: manifests(host, members) for host in members}
    for files in facts.values():
        files["etcd.yaml"] = files["etcd.yaml"].replace("path: /var/lib/etcd", f"path: {path}")
    page = github_html_of(render_scenario(tmp_path, members, facts, method=method).folder)
    assert (f"{path}/.etcd-renumber-" if method == "restore" else f"mv {shlex.quote(path)} ") in page


def test_the_name_of_an_operator_stays_text_in_the_report(fake_evidence: FakeEvidence) -> None:
    name = "_ann_*ops*@jump"
    for path in (fake_evidence.directory / "run.jsonl", *fake_evidence.directory.rglob("*.run")):
        path.write_text(path.read_text().replace("ann@jump", name))
    assert name in cmarkgfm.markdown_to_html_with_extensions(report_of(fake_evidence), extensions=["table"])
