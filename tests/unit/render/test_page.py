"""The content of RUNBOOK.md that approvers and operators depend on."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.artifacts.review import review
from etcd_renumber.model.checksums import sha256
from harness.paths import ROOT
from harness.scenario import Host, Scenario, hosts, make_scenario
from tests.support.markdown_tables import step_rows, table, tables, titled_rows

STAYS = Host("master3", "192.168.100.12", "192.168.100.12")
VARIANTS = {
    "three hosts": hosts(3),
    "one host": hosts(1),
    "two hosts": hosts(2),
    "one of three stays": [*hosts(2), STAYS],
    "five on IPv6": hosts(5, "fd00:a::{}", "fd00:b::{}"),
}
for_each_variant = pytest.mark.parametrize("name", VARIANTS)


@pytest.fixture(scope="module")
def scenarios(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Scenario]:
    return {name: make_scenario(tmp_path_factory.mktemp("page"), members) for name, members in VARIANTS.items()}


def page_of(scenario: Scenario) -> str:
    return (scenario.folder / "RUNBOOK.md").read_text(encoding="utf-8")


@for_each_variant
def test_every_table_is_complete_and_no_template_syntax_remains(scenarios: dict[str, Scenario], name: str) -> None:
    text = page_of(scenarios[name])
    for rows in tables(text):
        assert {len(row) for row in rows} == {len(rows[0])}, rows[0]
    assert not re.search(r"None|\{\w*\}|\n\n\n", text)


@for_each_variant
def test_every_step_has_a_row_with_its_command_and_an_empty_signature_cell(
    scenarios: dict[str, Scenario], name: str
) -> None:
    order, rows = scenarios[name].change.order, step_rows(page_of(scenarios[name]))
    assert [(int(row[0]), row[1]) for row in rows] == [(line.line, line.host) for line in order]
    for row, line in zip(rows, order, strict=True):
        member = next(m for m in scenarios[name].members if m.name == line.host)
        manual_commands = {
            "add": f"ip address add {member.new}/",
            "remove": f"verify move && ip address del {member.old}/",
        }
        assert (line.command or manual_commands[line.action]) in row[3] and row[2] and row[4] and row[5:] == [""]


@for_each_variant
def test_the_checksums_match_the_files(scenarios: dict[str, Scenario], name: str) -> None:
    for link, sha in table(page_of(scenarios[name]), "File", "SHA-256")[1:]:
        file = link.removesuffix(")").partition("](")[2]
        assert sha == f"`{sha256((scenarios[name].folder / file).read_text(encoding='utf-8'))}`", file


@pytest.mark.parametrize(
    ("name", "has_outage"), [("three hosts", False), ("five on IPv6", False), ("two hosts", True), ("one host", True)]
)
def test_the_summary_has_an_api_outage_in_bold(scenarios: dict[str, Scenario], name: str, has_outage: bool) -> None:
    impact = dict(row[:2] for row in tables(page_of(scenarios[name]))[0])["**Impact on the API**"]
    assert ("**" in impact) == has_outage
    assert re.search(r"\d s\b", impact)


def test_the_page_links_to_the_scripts_and_does_not_print_them(scenarios: dict[str, Scenario]) -> None:
    folder = scenarios["three hosts"].folder
    page = (folder / "RUNBOOK.html").read_text()
    links = set(re.findall(r'href="([^#"]+)"', page))
    assert links >= {"run.sh", "reconnect.sh", "hosts/diff.txt", "hosts/master3/runbook.sh", "hosts/master1/lib/"}
    assert [link for link in links if not (folder / link).exists()] == []
    assert "move() {" not in page


def test_the_ports_of_kubelet_the_network_plugin_and_ssh_are_listed(scenarios: dict[str, Scenario]) -> None:
    ports = " ".join(row[2] for row in table(page_of(scenarios["three hosts"]), "Source", "Destination"))
    assert all(port in ports for port in ("2379", "2380", "6443", "10250", "8472/udp", "179/tcp", "ssh"))


def test_manual_work_is_a_numbered_step_at_the_right_place(scenarios: dict[str, Scenario]) -> None:
    steps = [line.phase or line.action for line in scenarios["three hosts"].change.order if line.host == "master1"]
    assert steps[3:-1] == ["check-balancers", "move", "check-references", "remove", "release", "check-network"]


def test_the_notes_and_the_endpoint_are_on_the_page_and_survive_a_review(tmp_path: Path) -> None:
    host_txt = tmp_path / "facts/master1/host.txt"
    host_txt.parent.mkdir(parents=True)
    host_txt.write_text("server\t/etc/kubernetes/admin.conf\thttps://api.example.com:6443\n")
    scenario = make_scenario(tmp_path, hosts(1), notes="gateway | <b>10.0.0.1</b>")
    rows = titled_rows(page_of(scenario))
    assert rows["Notes"] == "gateway \\| &lt;b&gt;10.0.0.1&lt;/b&gt;"
    assert rows["API servers in the kubeconfigs"] == "https://api.example.com:6443"
    assert [problem for problem in review(scenario.folder) if problem.severity == "error"] == []


def test_a_host_that_stays_has_no_address_to_add(scenarios: dict[str, Scenario]) -> None:
    rows = [row for row in step_rows(page_of(scenarios["one of three stays"])) if row[1] == "master3"]
    assert [row[3] for row in rows] == ["`bash runbook.sh apply preflight`", "`bash runbook.sh apply finish`"]
    assert ["master3", "192.168.100.12", "unchanged"] in table(
        page_of(scenarios["one of three stays"]), "Host", "Old address"
    )


def test_every_link_of_the_page_has_a_target(scenarios: dict[str, Scenario]) -> None:
    text = page_of(scenarios["three hosts"])
    assert "docs/" not in text, "its readers have only this folder"
    page = (scenarios["three hosts"].folder / "RUNBOOK.html").read_text()
    links = set(re.findall(r'href="#([^"]+)"', page))
    assert len(links) > 8 and links <= set(re.findall(r' id="([^"]+)"', page))


@pytest.mark.parametrize(
    ("row", "value"), [("Duration", r"\d+ min"), ("Rollback", r"\d s\b"), ("Alerts to silence", r"step 11\b")]
)
def test_the_summary_of_the_example_gives_duration_rollback_and_alerts(row: str, value: str) -> None:
    page = (ROOT / "out/three-masters/RUNBOOK.md").read_text(encoding="utf-8")
    assert re.search(rf"\*\*{row}\*\* \| .*{value}", page)
