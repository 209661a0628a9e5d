"""The mapping's `name_servers`: what `plan` reports, and which steps and files follow from them."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.cli.plan import format_plan
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from tests.support.cluster_facts import GATEWAY, NETPLAN, NODES, facts, file_facts, moved, write_cluster

NEW = "192.168.110.53"
ENTRY = {"old": GATEWAY, "new": NEW}


def cluster_with(folder: Path, entries: list[dict[str, str]], **keys: object) -> Cluster:
    """Return a cluster in which all nodes but worker2 use the gateway as their name server."""
    added = facts(f"name-server | {GATEWAY}", f"line | {NETPLAN} | - {GATEWAY}")
    added += file_facts("resolver", "/etc/resolv.conf", f"nameserver {GATEWAY}")
    network = {"old": "192.168.100.0/24", "new": "192.168.110.0/24", "gateway": moved(GATEWAY), "name_servers": entries}
    return load(
        write_cluster(folder, lambda name, text: text + added * (name != "worker2"), networks=[network], **keys)
    )


@pytest.mark.parametrize(
    ("entries", "codes"),
    [
        ([ENTRY], []),
        ([], ["old-name-server"]),
        ([ENTRY, {"old": "192.168.100.2", "new": NEW}], ["name-server-unused"]),
        ([ENTRY, ENTRY | {"new": "192.168.110.2"}], ["name-server-invalid"]),
        *(([ENTRY | {"new": new}], ["name-server-invalid"]) for new in (GATEWAY, NODES["worker1"], "fd00::1")),
    ],
)
def test_problems_are_reported(tmp_path: Path, entries: list[dict[str, str]], codes: list[str]) -> None:
    problems = validate_cluster(cluster_with(tmp_path, entries))
    assert [problem.code for problem in problems if "name-server" in problem.code] == codes


def test_an_entry_needs_both_addresses(tmp_path: Path) -> None:
    with pytest.raises(Refused) as refused:
        cluster_with(tmp_path, [{"old": GATEWAY}])
    assert [problem.code for problem in refused.value.problems] == ["name-server-address-missing"]


def test_the_hosts_switch_before_their_pods_restart_and_coredns_follows_before_the_hold(tmp_path: Path) -> None:
    change = plan(cluster_with(tmp_path, [ENTRY]))
    order = ["test-paths", "name-servers", "move", "switch", "restart-dns", "check-references"]
    assert [step.phase for step in change.order if step.host == "master1" and step.phase in order] == order
    assert {step.host for step in change.order if step.phase == "name-servers"} == NODES.keys() - {"worker2"}
    assert NEW in format_plan(change)
    page = render(change)["RUNBOOK.md"]
    assert all(text in page for text in (f"| {GATEWAY} | {NEW} |", f"nameserver {NEW}", f"- {NEW}"))


def test_no_step_changes_a_manual_network(tmp_path: Path) -> None:
    change = plan(cluster_with(tmp_path, [ENTRY], host_network="manual"))
    assert not {"name-servers", "restart-dns"} & {step.phase for step in change.order}
    assert not change.cluster.nodes["master1"].files_of("resolver")
    assert "require_new_name_servers" in render(change)["workers/runbook.sh"]
