"""The first sheet of RUNBOOK.md supports the decision, and the page leaves out what does not apply."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.inputs.mapping import load
from etcd_renumber.planning.plan import from_json, plan
from etcd_renumber.render.change_folder import render
from harness.paths import EXAMPLE
from tests.support.cluster_facts import write_cluster
from tests.support.markdown_tables import first_sheet, step_rows, table, titled_rows
from tests.support.topologies import TOPOLOGIES, files_of


def set_fact(mapping: Path, hosts: str, kind: str, value: str) -> None:
    paths = list(mapping.parent.glob(f"facts/{hosts}/host.txt"))
    assert paths
    for path in paths:
        path.write_text(f"{kind}\t{value}\n" + re.sub(rf"(?m)^{kind}\t.*\n", "", path.read_text()))


def test_the_sheet_has_the_subnets_the_affected_applications_and_the_criteria() -> None:
    sheet = first_sheet(files_of("whole cluster with applications")["RUNBOOK.md"])
    rows = titled_rows(sheet)
    assert "192.168.100.0/24" in sheet and "192.168.110.0/24" in sheet
    assert "shop/front" in rows["Main risks"] and "PersistentVolume data" in rows["Main risks"]
    assert "eth0" in rows["Needs"]
    assert rows.keys() >= {"Reason", "Success", "Roll back if", "Rollback", "Approved by, date"}


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_each_stage_of_the_sheet_has_a_table_with_its_steps(topology: str) -> None:
    page = files_of(topology)["RUNBOOK.md"]
    sections = page.split("\n### Stage ")[1:]
    for stage, section in zip(table(first_sheet(page), "Stage", "Steps"), sections, strict=True):
        numbers = [number for row in step_rows(section) for number in row[0].split(" to ")]
        assert set(stage[1].split(" to ")) == {numbers[0], numbers[-1]}


@pytest.mark.parametrize(
    ("topology", "outages"),
    [
        ("whole cluster", []),
        ("only the VIP", []),
        ("one member behind kube-vip", ["move"]),
        ("only workers, in their subnet", ["move"]),
        ("whole cluster by hand", ["move", "remove"]),
    ],
)
def test_a_stage_has_its_outage_in_bold(topology: str, outages: list[str]) -> None:
    stages = table(files_of(topology)["RUNBOOK.md"], "Stage", "Steps")
    bold = [re.findall(r"\w+", row[0])[0] for row in stages if "**" in row[-1]]
    assert [name for name in bold if name != "hold"] == outages


def test_a_repeated_step_refers_to_the_same_phase_and_keeps_the_new_session() -> None:
    rows = {row[0]: row for row in step_rows(files_of("whole cluster")["RUNBOOK.md"])}
    repeated = [(row, rows[match[1]]) for row in rows.values() if (match := re.match(r"Like step (\d+)", row[2]))]
    assert repeated
    for row, first in repeated:
        assert row[3] == first[3] and "before.db" not in first[2]
        assert ("ssh" in row[2]) == ("ssh" in first[2])


@pytest.mark.parametrize("is_complete", [True, False])
def test_render_warns_about_a_draft(tmp_path: Path, is_complete: bool) -> None:
    text = (EXAMPLE / "mapping.yaml").read_text().replace("facts: facts", f"facts: {EXAMPLE / 'facts'}")
    (tmp_path / "mapping.yaml").write_text(text if is_complete else text.replace("reason:", "# reason:"))
    result = CliRunner().invoke(app, ["render", str(tmp_path), "-o", str(tmp_path / "out")])
    assert result.exit_code == 0
    assert ("[page-is-draft]" in result.output) != is_complete
    assert (tmp_path / "out/three-masters/RUNBOOK.md").read_text().startswith("# DRAFT") != is_complete


@pytest.mark.parametrize(
    ("version", "node_warning", "pod_warning"),
    [("v1.30.9", True, True), ("v1.34.3+k1", False, True), ("v1.35.0", False, False), ("unknown", True, True)],
)
def test_the_oldest_kubelet_decides_on_the_warnings(
    tmp_path: Path, version: str, node_warning: bool, pod_warning: bool
) -> None:
    mapping = write_cluster(tmp_path)
    set_fact(mapping, "*", "kubelet", "v1.35.0")
    set_fact(mapping, "worker1", "kubelet", version)
    impact = titled_rows(render(from_json(plan(load(mapping)).json))["RUNBOOK.md"])["Impact on nodes"]
    assert ("1.30" in impact, "readiness" in impact) == (node_warning, pod_warning)


def test_the_same_facts_of_another_day_give_the_same_plan(tmp_path: Path) -> None:
    mapping = write_cluster(tmp_path)
    before = plan(load(mapping)).digest
    set_fact(mapping, "*", "collected", "2020-01-02T03:04:05Z")
    assert plan(load(mapping)).digest == before


def test_the_firewall_rules_have_the_port_of_the_endpoint(tmp_path: Path) -> None:
    mapping = write_cluster(tmp_path)
    set_fact(mapping, "*", "server", "/etc/kubernetes/kubelet.conf\thttps://192.168.100.5:9443")
    rules = table(render(plan(load(mapping)))["RUNBOOK.md"], "Source", "Destination")
    assert {row[1] for row in rules if "9443/tcp" in row[2]} == {"192.168.100.5", "192.168.110.5"}


def test_the_preparations_do_not_deny_that_the_name_servers_change() -> None:
    assert "No step replaces a name server" not in files_of("whole cluster with name servers")["RUNBOOK.md"]
