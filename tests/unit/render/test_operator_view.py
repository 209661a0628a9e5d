"""What an operator needs to find in RUNBOOK.md and in the help of a runbook."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from harness.paths import EXAMPLE
from harness.scenario import hosts, make_scenario
from tests.support.markdown_tables import step_rows, titled_rows
from tests.support.topologies import TOPOLOGIES, files_of


def test_the_page_counts_the_workers_and_their_time_and_names_their_folder(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), workers=[{"name": f"worker{n}"} for n in range(40)])
    page, without_workers = (scenario.folder / "RUNBOOK.md").read_text(), files_of("rolling")["RUNBOOK.md"]
    assert "40 workers" in page.partition("## Before you begin")[0]
    assert "NotReady" in titled_rows(page)["Impact on workers"]
    assert "`workers/`" in page.partition("## Steps")[0] and "workers/" not in without_workers
    minutes, minutes_without = (
        int(re.findall(r"\d+", titled_rows(text)["Duration"])[0]) for text in (page, without_workers)
    )
    assert minutes >= minutes_without + 5


def test_load_balancers_and_references_are_rows_before_the_steps_that_depend_on_them() -> None:
    rows = step_rows(files_of("rolling")["RUNBOOK.md"])

    def number(host: str, command: str) -> int:
        return next(int(row[0]) for row in rows if row[1] == host and command in row[3])

    assert number("master1", "apply check-balancers") < number("master1", "apply move")
    for host in hosts(3):
        removal = number(host.name, f"ip address del {host.old}")
        assert number(host.name, "apply move") < number(host.name, "apply check-references") < removal


def test_the_page_shows_the_address_command_and_has_a_place_to_sign(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), address_command="/opt/ipam --vlan 0110")
    page = (scenario.folder / "RUNBOOK.md").read_text()
    commands = {int(row[0]): row[3] for row in step_rows(page)}
    members = {member.name: member for member in scenario.members}
    address_steps = [line for line in scenario.change.order if line.kind == "address"]
    assert len(address_steps) == 6
    for line in address_steps:
        host = members[line.host]
        assert f"/opt/ipam --vlan 0110 {host.name} {line.action} {host.old} {host.new}" in commands[line.line]
    assert "etcd-renumber sign" in titled_rows(page)["Approved by, date"]


@pytest.mark.parametrize("method", ["rolling", "bridge", "restore"])
def test_the_help_of_a_runbook_has_the_options_of_its_method(tmp_path: Path, method: str) -> None:
    script = make_scenario(tmp_path, hosts(3), method=method).host_folder("master1") / "runbook.sh"
    text = subprocess.run(["bash", script, "--help"], capture_output=True, text=True, check=True).stdout
    status = subprocess.run(["bash", script, "phases", "--accept-outage"], capture_output=True, check=False).returncode
    restores = method == "restore"
    assert ("apply restore SHA256 [older]" in text) == restores
    assert ("--accept-outage" in text, status) == ((False, 2) if restores else (True, 0))


def test_prefix_and_interface_come_from_the_facts() -> None:
    page = render(plan(load(EXAMPLE / "mapping.yaml")))["RUNBOOK.md"]
    commands = " ".join(row[3] + row[4] for row in step_rows(page))
    assert "ip address add 192.168.110.10/24 dev eth0" in commands and "PREFIX" not in commands


# Phrases of release 0.3.0 that readers did not understand.
UNCLEAR = re.compile(
    r"\bYOURS\b|what calls|go on with|same end\b|Where it is on|\bCapitals\b|already held|stop and call"
    r"|(?:may )?stands? (?:there|in)\b|is yours|the way back|ends with exit|carr(?:y|ies|ied) out"
)


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_no_rendered_file_has_a_phrase_that_readers_did_not_understand(topology: str) -> None:
    files = {text: path for path, text in files_of(topology).items() if path.endswith((".md", ".sh"))}
    assert [(path, phrase) for text, path in files.items() for phrase in UNCLEAR.findall(text)] == []
