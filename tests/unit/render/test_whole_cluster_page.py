"""RUNBOOK.md for a move of the whole cluster, and its warnings if only the members move."""

from __future__ import annotations

import re
import textwrap
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Change
from etcd_renumber.model.host_facts import Link
from etcd_renumber.model.nodes import ConfigFile, Node
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.render.page_batches import batch_rows
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import ROOT
from harness.scenario import hosts, make_scenario
from tests.support.cluster_facts import write_cluster
from tests.support.cluster_moves import PLANS
from tests.support.markdown_tables import first_sheet, step_rows, tables, titled_rows
from tests.support.topologies import files_of
from tests.support.whole_cluster import CHECKSUM, LINK, masters, node, plan_move


def page_of(topology: str) -> str:
    """Return the page without its appendix."""
    return files_of(topology)["RUNBOOK.md"].partition("\n## Appendix")[0]


def summary(topology: str) -> dict[str, str]:
    return titled_rows(page_of(topology))


def step_numbers(row: list[str]) -> range:
    first, _, last = row[0].partition(" to ")
    return range(int(first), int(last or first) + 1)


def with_many_workers(tmp: Path, count: int) -> Change:
    def worker(number: int) -> Node:
        old, new = ip_address("10.1.0.1") + number, ip_address("10.2.0.1") + number
        netplan = ConfigFile("netplan", "/etc/netplan/50.yaml", CHECKSUM, (f"- {old}/24",))
        return replace(node(f"w{number}", 1, netplan), old=old, new=new)

    return plan_move(tmp, masters(1), [worker(number) for number in range(count)])


@pytest.mark.parametrize("topology", PLANS)
def test_the_page_is_complete_markdown_whose_links_work(topology: str) -> None:
    page, html = page_of(topology), files_of(topology)["RUNBOOK.html"]
    assert all(len({len(row) for row in rows}) == 1 for rows in tables(page))
    assert html.count("<table>") == len(tables(files_of(topology)["RUNBOOK.md"]))
    assert "**" not in html
    assert re.findall(r"None|\{\w*\}|\n\n\n|TODO", page) == []
    assert set(re.findall(r'href="#([^"]+)"', html)) <= set(re.findall(r' id="([^"]+)"', html))


@pytest.mark.parametrize("topology", PLANS)
def test_the_table_has_one_row_for_each_batch(tmp_path: Path, topology: str) -> None:
    change = PLANS[topology](tmp_path)
    rows = step_rows(page_of(topology))
    assert [number for row in rows for number in step_numbers(row)] == [line.line for line in change.order]
    assert len(rows) == len({line.batch or line.line for line in change.order})
    for row in rows:
        lines = [change.order[number - 1] for number in step_numbers(row)]
        assert row[1].split(", ") == [line.host for line in lines]
        for line in lines:
            host = change.cluster.nodes[line.host]
            manual_commands = {
                "replace": "poweroff",
                "add": f"ip address add {host.new}/24",
                "remove": f"ip address del {host.old}/24",
            }
            assert (line.command or manual_commands[line.action]) in row[3]


@pytest.mark.parametrize("topology", PLANS)
def test_the_page_names_only_phases_and_manual_steps_of_this_change(tmp_path: Path, topology: str) -> None:
    change = PLANS[topology](tmp_path)
    page = page_of(topology)
    absent = {step.name for step in change.method.all_steps()} - {line.phase or line.action for line in change.order}
    assert [name for name in absent if f"`{name}`" in page] == []
    assert set(re.findall(r"(?m)^### Manual step (.*)", page)) == {line.phase for line in change.order if line.manual}


def test_the_page_does_not_grow_with_the_workers(tmp_path: Path) -> None:
    small, large = (with_many_workers(tmp_path / str(count), count) for count in (200, 400))
    rows = list(batch_rows(large, large.order))
    assert [number for row in rows for number in step_numbers(row)] == [line.line for line in large.order]
    assert all(large.order[number - 1].command in row[3] for row in rows for number in step_numbers(row))
    assert len({render(change)["RUNBOOK.md"].count("\n") for change in (small, large)}) == 1


@pytest.mark.parametrize(
    ("topology", "api_outage", "pod_outage", "untested"),
    [
        ("whole cluster", False, False, False),
        ("whole cluster with one member and add-ons", True, True, True),
        ("whole cluster by hand", True, True, False),
        ("only workers, in their subnet", False, True, True),
        ("only the VIP", False, False, False),
    ],
)
def test_the_summary_has_an_outage_in_bold(topology: str, api_outage: bool, pod_outage: bool, untested: bool) -> None:
    rows = summary(topology)
    assert ("**" in rows["Impact on the API"], "**" in rows["Impact on pods"]) == (api_outage, pod_outage)
    assert ("Not tested" in rows) == untested


def test_pods_with_the_nodes_address_are_named() -> None:
    assert (
        "monitoring/agent-x7k2p" in summary("whole cluster with one member and add-ons")["Pods that you must restart"]
    )


def test_a_file_has_its_lines_before_and_after_and_they_stay_text(tmp_path: Path) -> None:
    lines = ("- 192.168.100.10/24", "via: 192.168.100.1 <b>\x1b[2J\u2028# x", "to: 192.168.100.100")
    netplan = ConfigFile("netplan", "/etc/netplan/`<i>.yaml", CHECKSUM, lines)
    files = render(plan_move(tmp_path, [node("master1", 10, netplan, new_link=Link(22, LINK.interface))], []))
    assert re.findall(r"(?m)^    after: +(.*)", files["RUNBOOK.md"]) == [
        "- 192.168.110.10/22",
        "via: 192.168.110.1 <b> [2J # x",
    ]
    assert re.findall("<[bi]>", files["RUNBOOK.html"]) == []


def page_with_server(tmp: Path, server: str, **keys: object) -> str:
    host_txt = tmp / "facts/master1/host.txt"
    host_txt.parent.mkdir(parents=True)
    host_txt.write_text(f"server\t/etc/kubernetes/kubelet.conf\thttps://{server}:6443\n")
    return (make_scenario(tmp, hosts(1), **keys).folder / "RUNBOOK.md").read_text()


@pytest.mark.parametrize(
    ("server", "warns"), [("192.168.100.5", True), ("192.168.100.10", False), ("10.9.9.9", False), ("127.0.0.1", False)]
)
def test_a_vip_that_stays_in_the_old_network_is_in_the_summary(tmp_path: Path, server: str, warns: bool) -> None:
    sheet = first_sheet(page_with_server(tmp_path, server, method="bridge"))
    assert any(server in bold for bold in sheet.split("**")[1::2]) == warns


def test_kube_proxy_is_restarted_if_the_api_has_a_name(tmp_path: Path) -> None:
    keys = {"objects": "kubeadm", "hosts_file": True}
    assert "restart daemonset/kube-proxy" in page_with_server(tmp_path, "lb.kubesphere.local", **keys)


def test_the_name_of_a_member_under_systemd_is_not_given_as_that_of_its_node() -> None:
    assert "spec.nodeName=master1" in page_of("rolling")
    assert "spec.nodeName=NODE" in page_of("services of Kubespray")


def test_one_address_at_a_time_needs_routes_and_restores_the_default_route() -> None:
    page = page_of("one address at a time")
    assert "`method: bridge`" in page.partition("\n## ")[0]
    commands = [row[3] for row in step_rows(page) if "ip address del" in row[3]]
    assert len(commands) == 3 and all("ip route replace default" in command for command in commands)


def test_an_old_address_that_stays_comes_with_a_note_on_the_plugins_interface() -> None:
    assert "`--iface`" in page_of("an old address that stays")
    assert "`--iface`" not in page_of("rolling")


def test_the_mappings_of_the_guide_are_accepted(tmp_path: Path) -> None:
    path = write_cluster(tmp_path)
    mappings = re.findall(r"(?m)^    cluster: .*\n(?:    .*\n)+", (ROOT / "docs/guides/move-a-cluster.md").read_text())
    assert len(mappings) == 2
    for text in mappings:
        path.write_text(textwrap.dedent(text))
        cluster = load(path)
        assert [problem.code for problem in validate_cluster(cluster) if problem.severity != "note"] == []
        assert "switch" in {line.phase for line in plan(cluster).order}
