"""An export of several clusters: its report in a browser, ansible-lint, and the playbooks before any login."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from harness.fleet import copy_example
from tests.support.browser import measure_layout
from tests.support.command_line import run
from tests.support.fleet import NAMES, run_tool


@pytest.fixture(autouse=True)
def three_clusters(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in NAMES:
        copy_example(tmp_path / name, int(name[1:]))


def test_the_report_can_be_sorted_in_a_light_and_a_dark_browser(fleet: None, tmp_path: Path) -> None:
    run_tool("report", "fleet", expect=1)
    (light, light_console), (dark, dark_console) = (
        measure_layout(Path("fleet/REPORT.html"), tmp_path, *settings) for settings in ((1200, False), (380, True))
    )
    assert (
        light_console + dark_console == []
        and light.background != dark.background
        and light.text != dark.text
        and dark.content_width <= dark.width
    )
    assert light.sorted["cluster"] == [["c1", "c2", "c10"], ["c10", "c2", "c1"]]
    assert light.sorted["state"][0][0] == light.sorted["findings"][1][0] == "c2"


def test_the_export_passes_ansible_lint(fleet: None, monkeypatch: pytest.MonkeyPatch) -> None:
    run_tool("report", "fleet", expect=1)
    monkeypatch.chdir("fleet")
    assert "0 failure(s), 0 warning(s)" in run("ansible-lint", "--offline", "--nocolor", "--profile", "production")


@pytest.mark.parametrize(
    ("playbook", "extra_vars", "message"),
    [
        ("hosts.yml", "{}", "Name one cluster"),
        ("hosts.yml", "cluster=c1,c2", "Name one cluster"),
        ("hosts.yml", "cluster=c1 from_line=0", "numbers from 1 to "),
        ("hosts.yml", '{"cluster": "c1", "needs_snapshot": true}', "Use clusters.yml"),
        ("clusters.yml", '{"cluster_count": 6}', "Set job slicing to 1"),
    ],
)
def test_a_playbook_refuses_before_it_connects(fleet: None, playbook: str, extra_vars: str, message: str) -> None:
    offline = ("unshare", "--map-root-user", "--net", "ansible-playbook", "-i", "fleet/inventory.yml")
    assert message in run(*offline, f"fleet/{playbook}", "-e", extra_vars, expect=2).rpartition("fatal: ")[2]


def test_hosts_yml_keeps_the_ssh_options_and_the_port_of_the_site() -> None:
    """The fake ssh connects to nothing. It records its arguments, and the play ends at the unreachable host."""
    run_tool("render", "c1")
    run_tool("export", "ansible", "out/c1", "-o", "fleet")
    ssh = Path("ssh").resolve()
    ssh.write_text(f'#!/bin/sh\necho "$*" >>{ssh}.calls\nexit 255\n')
    ssh.chmod(0o755)
    settings = {
        "ansible_ssh_executable": str(ssh),
        "ansible_port": 2222,
        "ansible_ssh_common_args": "-o ProxyJump=bastion.invalid",
    }
    Path("fleet/group_vars").mkdir()
    Path("fleet/group_vars/nodes.yml").write_text(yaml.safe_dump(settings))
    run("ansible-playbook", "-i", "fleet/inventory.yml", "fleet/hosts.yml", "-e", "cluster=c1", expect=4)
    old_address = yaml.safe_load(Path("fleet/inventory.yml").read_text())["nodes"]["hosts"]["master1@c1"]["old_address"]
    calls = [call for call in Path("ssh.calls").read_text().splitlines() if "/bin/sh" in call]
    assert calls
    assert all("ProxyJump=bastion.invalid" in call and f"HostKeyAlias=[{old_address}]:2222 " in call for call in calls)
