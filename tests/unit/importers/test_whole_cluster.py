"""`init --from` keeps the workers and the VIP of a table, and the mapping that it writes can be read."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from etcd_renumber.cli.init import format_imported_hosts
from etcd_renumber.cli.main import app
from etcd_renumber.importers.draft import draft_of
from etcd_renumber.importers.reader import read_table
from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.inputs.mapping_text import mapping_text
from etcd_renumber.model.problem import Refused
from tests.support.problem_matcher import Expected

PLAN = """\
name,role,old,new
cp1,master,10.2.0.10,10.3.0.10
api,vip,10.2.0.5,10.3.0.5
w1,worker,10.2.0.21,10.3.0.21
"""
MEMBERS = [{"name": "cp1", "old": "10.2.0.10", "new": "10.3.0.10"}]
WORKERS = [{"name": "w1", "old": "10.2.0.21", "new": "10.3.0.21"}]
VIP = {"old": "10.2.0.5", "new": "10.3.0.5"}
KUBEKEY = """\
apiVersion: kubekey.kubesphere.io/v1alpha2
kind: Cluster
spec:
  hosts:
  - {name: cp1, address: 10.2.0.10, internalAddress: 10.2.0.10}
  - {name: w1, address: 203.0.113.1, internalAddress: 10.2.0.21}
  roleGroups: {etcd: [cp1], control-plane: [cp1], worker: [cp1, w1]}
  controlPlaneEndpoint: {domain: lb.kubesphere.local, address: 10.2.0.5}
"""
INVENTORY = """\
[etcd]
cp1 ip=10.2.0.10
[kube_control_plane]
cp1
[kube_node]
cp1
w1 ip=10.2.0.21
"""


def mapping_data(table: str, with_comments: bool = False) -> Any:
    """Return the data of the mapping that `init` writes for a table, perhaps with the keys that it comments out."""
    parsed = read_table(table)
    assert parsed.problems == ()
    text = mapping_text(draft_of("prod", parsed))
    if with_comments:
        text = re.sub(r"(?m)^# (workers:$|api_address: |  - {name)", r"\1", text)
    return yaml.safe_load(text)


COMPLETE = {
    "roles": PLAN,
    "roles without a header": PLAN.partition("\n")[2],
    "a VIP without a name": PLAN.replace("api,vip", ",API VIP"),
    "hosts that are not nodes": PLAN + "files,nfs,10.2.0.40,10.3.0.40\nlb1,lb,10.2.0.41,\n",
    "a member that is also a worker": PLAN + "cp1,worker,10.2.0.10,10.3.0.10\n",
    "the output of init": format_imported_hosts(read_table(PLAN)),
}


@pytest.mark.parametrize("case", COMPLETE)
def test_members_workers_and_the_vip_are_kept_apart(case: str) -> None:
    data = mapping_data(COMPLETE[case])
    assert (data["members"], data["workers"], data["api_address"]) == (MEMBERS, WORKERS, VIP)


@pytest.mark.parametrize("line", ["{} {} {}", "{}: {} -> {}", "{},{},{}"])
def test_without_roles_the_names_decide(line: str) -> None:
    rows = [("cp1", "10.2.0.10", "10.3.0.10"), ("api-vip", *VIP.values()), ("worker1", "10.2.0.21", "10.3.0.21")]
    data = mapping_data("\n".join(line.format(*row) for row in rows))
    assert (data["members"], [w["name"] for w in data["workers"]], data["api_address"]) == (MEMBERS, ["worker1"], VIP)


def test_a_role_overrides_the_name() -> None:
    data = mapping_data(PLAN.replace("cp1", "worker-vip"))
    assert [member["name"] for member in data["members"]] == ["worker-vip"]


LISTS = {
    "kubectl": "NAME STATUS ROLES AGE VERSION INTERNAL-IP\ncp1 Ready control-plane 1d v1.34.3 10.2.0.10\n"
    "w1 Ready <none> 1d v1.34.3 10.2.0.21\n",
    "Kubespray": INVENTORY,
    "kubeasz": "[etcd]\n10.2.0.10\n[kube_master]\n10.2.0.10\n[kube_node]\n10.2.0.21 k8s_nodename=w1\n",
    "KubeKey": KUBEKEY,
    "KubeOne": "apiVersion: kubeone.k8c.io/v1beta2\n"
    "controlPlane: {hosts: [{publicAddress: 10.2.0.10, hostname: cp1}]}\n"
    "staticWorkers: {hosts: [{publicAddress: 10.2.0.21, hostname: w1}]}\n",
}


@pytest.mark.parametrize("case", LISTS)
def test_a_list_of_nodes_has_its_workers_as_comments(case: str) -> None:
    """With release 0.3.0, such a mapping was complete once its members had new addresses."""
    assert "workers" not in mapping_data(LISTS[case])
    assert mapping_data(LISTS[case], with_comments=True)["workers"] == [{"name": "w1", "old": "10.2.0.21", "new": None}]


@pytest.mark.parametrize("role", ["mastre", ""])
def test_an_unknown_role_beside_workers_is_refused(role: str) -> None:
    problems = read_table(PLAN + f"cp2,{role},10.2.0.11,10.3.0.11\n").problems
    assert problems == (Expected("table-role-unknown", "cp2", place=":5"),)


def test_a_worker_that_takes_the_old_address_of_a_member_is_a_warning() -> None:
    table = read_table(PLAN.replace("10.3.0.21", "10.2.0.10"))
    assert table.problems == ()
    assert table.warnings == (Expected("address-chain", "w1", "cp1", "10.2.0.10", severity="warning", hint="recover"),)


@pytest.mark.parametrize(
    ("new", "codes"),
    [("10.0.0.3", ["address-chain"]), ("10.0.0.1", ["address-swap"] * 2), ("10.0.0.2", ["duplicate-address"])],
)
def test_a_member_that_takes_the_old_address_of_another_is_refused(new: str, codes: list[str]) -> None:
    problems = read_table(f"name,old,new\na,10.0.0.1,10.0.0.2\nb,10.0.0.2,{new}\n").problems
    assert [problem.code for problem in problems] == codes


@pytest.mark.parametrize("table", [PLAN + "web,vip,10.2.0.6,10.3.0.6\n", PLAN.replace("10.3.0.5", "10.2.0.5")])
def test_a_vip_that_is_ambiguous_or_stays_is_only_noted(table: str) -> None:
    assert "api_address" not in mapping_data(table)
    assert any("10.2.0.5" in note for note in read_table(table).notes)


@pytest.mark.parametrize("table", [PLAN.replace("10.3.0.10", "10.2.0.10"), "cp1 10.2.0.10 -> 10.2.0.10"])
def test_a_host_with_the_same_address_twice_stays(table: str) -> None:
    assert mapping_data(table)["members"] == [{"name": "cp1", "old": "10.2.0.10", "stays": True}]


@pytest.mark.parametrize(("etcd", "name"), [("", "etcd-cp1"), ("kubekey", "etcd-cp1"), ("kubeadm", "cp1")])
def test_kubekey_gives_the_member_name_the_vip_and_hosts_file(etcd: str, name: str) -> None:
    data = mapping_data(KUBEKEY + (f"  etcd: {{type: {etcd}}}\n" if etcd else ""), with_comments=True)
    assert [member["name"] for member in data["members"]] == [name]
    assert (data["api_address"], data["hosts_file"]) == ({"old": "10.2.0.5", "new": None}, True)


WITH_PREFIXES = """\
name,role,old,new,gateway
cp1,master,10.2.0.10/24,10.3.0.10/23,10.3.0.1
w1,worker,10.2.0.21/24,10.3.1.21/23,10.3.0.1
"""


def test_networks_come_from_prefix_lengths_and_a_gateway_column() -> None:
    assert mapping_data(WITH_PREFIXES)["networks"] == [
        {"old": "10.2.0.0/24", "new": "10.3.0.0/23", "gateway": "10.3.0.1"}
    ]


def test_networks_do_not_turn_a_change_of_members_into_a_move_of_the_cluster() -> None:
    assert "networks" not in mapping_data("\n".join(WITH_PREFIXES.splitlines()[:2]))


def test_guessed_networks_are_a_comment_that_can_be_activated() -> None:
    text = mapping_text(draft_of("prod", read_table(PLAN)))
    assert "networks" not in yaml.safe_load(text)
    active = text.replace("# networks:\n# ", "networks:\n")
    assert yaml.safe_load(active)["networks"] == [{"old": "10.2.0.0/24", "new": "10.3.0.0/24"}]


def test_init_writes_a_mapping_that_loads_once_it_is_complete(tmp_path: Path) -> None:
    for folder, table in (("complete", PLAN), ("open", PLAN.replace("10.3.0.21", ""))):
        assert CliRunner().invoke(app, ["init", str(tmp_path / folder), "--from", "-"], input=table).exit_code == 0
    moves = load_mapping(tmp_path / "complete").all_moves()
    assert {str(old): str(new) for old, new in moves.items()} == {f"10.2.0.{n}": f"10.3.0.{n}" for n in (5, 10, 21)}
    with pytest.raises(Refused) as refused:
        load_mapping(tmp_path / "open")
    assert {problem.code for problem in refused.value.problems} == {"worker-address-missing"}
