"""An etcd that runs as a systemd service: its rewritten files, and its description on the pages."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.artifacts.lint import lint
from etcd_renumber.artifacts.review import review
from etcd_renumber.cli.main import app
from etcd_renumber.planning.plan import from_json
from etcd_renumber.render.change_folder import render
from harness.scenario import manifests, render_scenario
from tests.support.etcd_services import MASTERS, SERVICE_LAYOUTS, service_facts
from tests.support.markdown_tables import table


@pytest.mark.parametrize("name", SERVICE_LAYOUTS)
def test_only_addresses_change_and_the_folder_renders_again(name: str, tmp_path: Path) -> None:
    layout = SERVICE_LAYOUTS[name]
    scenario = render_scenario(tmp_path, MASTERS, {h.name: service_facts(layout, h, MASTERS) for h in MASTERS})
    old = scenario.facts["master1"][layout.address_file]
    name = Path(layout.paths[layout.address_file]).name
    new = (scenario.host_folder("master1") / "manifests" / name).read_text()
    assert new == re.sub(r"192\.168\.100\.(1[012])", r"192.168.110.\1", old) != old
    runbook = (scenario.host_folder("master1") / "runbook.sh").read_text()
    assert "\netcd_service etcd.service\n" in runbook
    staged = re.findall(r"stage_copy \S+\s+(?:\\\s+)?(\S+)", runbook)
    assert staged[-1] == layout.paths[layout.address_file], "etcd's own file is installed last"
    assert render(from_json(scenario.change.json)) == render(scenario.change)
    assert (
        json.loads(scenario.change.json)["members"][0]["manifests"][name]["path"] == layout.paths[layout.address_file]
    )


@pytest.mark.parametrize(
    ("installer", "old", "replacement"),
    [
        ("Kubespray", "ETCD_DATA_DIR=/var/lib/etcd", "ETCD_DATA_DIR=/var/lib/etcd/192.168.100.10"),
        (
            "Kubespray",
            "ETCD_DATA_DIR=/var/lib/etcd",
            "ETCD_DATA_DIR=/var/lib/etcd\nETCD_INITIAL_CLUSTER_TOKEN=192.168.100.10",
        ),
        ("kubeasz", "--data-dir=/var/lib/etcd", "--data-dir=/data/192.168.100.10/etcd"),
        ("kubeasz", "--data-dir=/var/lib/etcd", "--data-dir=/var/lib/etcd --initial-cluster-token=t@192.168.100.10"),
        ("kubeasz", "--data-dir=/var/lib/etcd", "--data-dir /data/192.168.100.10/etcd"),
    ],
)
def test_an_address_in_a_path_or_name_of_a_unit_is_kept_and_reported(
    installer: str, old: str, replacement: str, tmp_path: Path
) -> None:
    facts = {h.name: service_facts(SERVICE_LAYOUTS[installer], h, MASTERS) for h in MASTERS}
    file = SERVICE_LAYOUTS[installer].address_file
    assert old in facts["master1"][file]
    facts["master1"][file] = facts["master1"][file].replace(old, replacement)
    scenario = render_scenario(tmp_path, MASTERS, facts)
    new = (scenario.host_folder("master1") / "manifests" / file).read_text()
    assert replacement in new and "https://192.168.110.10:2380" in new
    kept = table((scenario.folder / "RUNBOOK.md").read_text(), "Value", "Where")
    assert any("192.168.100.10" in value for value, _, _ in kept)
    assert not [p for p in review(scenario.folder) if p.severity == "error"]


def test_plan_lists_the_hosts_with_a_systemd_service(tmp_path: Path) -> None:
    render_scenario(tmp_path, MASTERS, {h.name: service_facts(SERVICE_LAYOUTS["Debian"], h, MASTERS) for h in MASTERS})
    output = CliRunner().invoke(app, ["plan", str(tmp_path / "mapping.yaml")]).output
    values = ("master2", "etcd.service", "/etc/default/etcd")
    assert any(all(value in line for value in values) for line in output.splitlines())


def test_a_cluster_of_pods_and_units_renders(tmp_path: Path) -> None:
    facts = {h.name: service_facts(SERVICE_LAYOUTS["Kubespray"], h, MASTERS) for h in MASTERS}
    facts["master1"] = manifests(MASTERS[0], MASTERS, ("--initial-cluster-token=k8s_etcd",))
    for host in MASTERS[1:]:
        text = facts[host.name]["etcd.env"]
        facts[host.name]["etcd.env"] = text.replace("PEER_CLIENT_CERT_AUTH=True", "PEER_CLIENT_CERT_AUTH=true")
    scenario = render_scenario(tmp_path, MASTERS, facts)
    assert lint(render(scenario.change)) == []
    assert "etcd_service" not in (scenario.host_folder("master1") / "runbook.sh").read_text()
