"""The key `checks`, from mapping.yaml to the change folder."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.model.application_checks import application_checks
from etcd_renumber.model.mapping import Mapping, from_json_data, to_json_data
from etcd_renumber.model.problem import Refused
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.application_checks import check_application_checks
from tests.support.whole_cluster import plan_complete_move

MEMBERS = """cluster: prod
change: CHG-1
members:
  - {name: m1, old: 10.2.0.10, new: 10.3.0.10}
  - {name: m2, old: 10.2.0.11, new: 10.3.0.11, old_stays: true}
"""
WHOLE = MEMBERS + "networks: [{old: 10.2.0.0/24, new: 10.3.0.0/24}]\n"


def load(tmp_path: Path, url: str, text: str = WHOLE) -> Mapping:
    (tmp_path / "mapping.yaml").write_text(f"{text}checks:\n  - {url}\n", encoding="utf-8")
    return load_mapping(tmp_path)


@pytest.mark.parametrize(
    ("url", "before", "after", "codes"),
    [
        ("HTTPS://shop.example", "https://shop.example/", "https://shop.example/", []),
        ("tcp://[fd00::1]:80", "tcp://[fd00::1]:80", "tcp://[fd00::1]:80", []),
        ("http://10.2.0.10:81/a", "http://10.2.0.10:81/a", "http://10.3.0.10:81/a", []),
        ("http://10.3.0.10/", "http://10.2.0.10/", "http://10.3.0.10/", []),
        ("http://10.2.0.11/", "http://10.2.0.11/", "http://10.2.0.11/", []),
        ("http://10.3.0.200/", "None", "http://10.3.0.200/", []),
        ("http://10.2.0.200/", "http://10.2.0.200/", "http://10.2.0.200/", ["check-in-old-subnet"]),
    ],
)
def test_a_url_follows_its_address(tmp_path: Path, url: str, before: str, after: str, codes: list[str]) -> None:
    mapping = from_json_data(to_json_data(load(tmp_path, url)))
    [check] = application_checks(mapping)
    assert (str(check.before), str(check.after)) == (before, after)
    assert [problem.code for problem in check_application_checks(mapping)] == codes


@pytest.mark.parametrize("url", ["http://ann:hunter2@a/", "http://a/?key=hunter2", "redis://:hunter2@a"])
def test_a_secret_is_refused_and_not_repeated(tmp_path: Path, url: str) -> None:
    with pytest.raises(Refused) as caught:
        load(tmp_path, url)
    [problem] = caught.value.problems
    assert problem.code == "check-url-may-have-secret" and "hunter2" not in repr(problem)


@pytest.mark.parametrize(
    "url", ["a:80", "tcp://a", "tcp://a:1/b", "http://a:70000", "http://10.2.0.300", "http://a/b c", "{url: a}"]
)
def test_an_invalid_url_is_refused(tmp_path: Path, url: str) -> None:
    with pytest.raises(Refused) as caught:
        load(tmp_path, url)
    assert [problem.code for problem in caught.value.problems] == ["invalid-check-url"]


def test_checks_that_no_step_would_run_are_refused(tmp_path: Path) -> None:
    problems = check_application_checks(load(tmp_path, "http://a/", MEMBERS))
    assert [problem.code for problem in problems] == ["checks-without-verdict"]


def test_the_page_and_the_runbook_have_both_addresses(tmp_path: Path) -> None:
    files = render(plan_complete_move(tmp_path, checks=("http://192.168.100.51/a",)))
    assert "| `check:1` | `http://192.168.100.51/a` | `http://192.168.110.51/a` |\n" in files["RUNBOOK.md"]
    assert "application_check check:1 http 192.168.100.51 192.168.110.51 80 /a\n" in files["hosts/master2/runbook.sh"]
