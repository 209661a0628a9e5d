"""Installer files and address plans that also list workers: the members are read, and omissions are reported."""

import pytest

from etcd_renumber.importers.reader import read_table
from tests.support.import_samples import MOVES, OLD, imported_members
from tests.support.installer_files import ETCD, K0SCTL, KUBEASZ, KUBEONE, RKE, STATUS
from tests.support.problem_matcher import Expected

CONFIGMAP = (
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: kubeadm-config}\ndata:\n  ClusterConfiguration: |\n    a: b\n"
)
PLAN = "host,role,old,new\ncp1,master,10.2.0.1,10.3.0.1\ncp2,master,10.2.0.2,10.3.0.2\nw1,worker,10.2.0.21,10.3.0.21\n"
WORKER_NOTE = "worker role: w1"

READ = [
    ("KubeOne's file: the private address is etcd's", KUBEONE, OLD, ""),
    ("k0sctl's file", K0SCTL, OLD, "k0s is not supported"),
    ("k0sctl's file, its worker", K0SCTL, OLD, WORKER_NOTE),
    ("kubeadm's ClusterStatus", STATUS, OLD, "ClusterStatus"),
    ("kubeadm-config with ClusterStatus",
     f"{CONFIGMAP}  ClusterStatus: |\n" + "".join(f"    {line}\n" for line in STATUS.splitlines()), OLD, ""),
    ("kubeasz' hosts file: members are named etcd-ADDRESS", KUBEASZ, ETCD, "k8s_nodename"),
    ("RKE's cluster.yml", RKE, OLD, ""),
    ("a role column", PLAN, MOVES, ""),
    ("a role column in Chinese", PLAN.replace("host,role,old,new", "主机名,角色,旧IP,新IP").replace("master", "主节点")
     .replace("worker", "工作节点"), MOVES, ""),
    ("a role column, no header", PLAN.partition("\n")[2], MOVES, ""),
    ("a role column after the addresses",
     "cp1 10.2.0.1 10.3.0.1 master\ncp2 10.2.0.2 10.3.0.2 master\nw1 10.2.0.21 10.3.0.21 node", MOVES, ""),
    ("hosts that are named after their roles", "master 10.2.0.1\nworker 10.2.0.2",
     [("master", "10.2.0.1", None)], "names: worker"),
]  # fmt: skip


@pytest.mark.parametrize(("name", "text", "rows", "note"), READ, ids=[case[0] for case in READ])
def test_members_are_read_from_installer_files(
    name: str, text: str, rows: list[tuple[str, str, str | None]], note: str
) -> None:
    assert imported_members(text) == rows
    assert note in "\n".join(read_table(text).notes)


def test_workers_are_excluded_if_the_user_names_the_columns() -> None:
    assert imported_members(PLAN.replace("old,new", "a,b"), "name,-,old,new") == MOVES


REFUSED = [
    ("kubeadm-config of Kubernetes 1.22 and later", CONFIGMAP, Expected("kubeadm-config-without-members", "ConfigMap")),
    (
        "only workers",
        "host,role,old\nw1,worker,10.2.0.21\nw2,worker,10.2.0.22",
        Expected("only-workers"),
    ),
    (
        "only workers in k0sctl's file",
        K0SCTL.replace("controller+worker", "worker").replace("controller", "worker"),
        Expected("only-workers"),
    ),
    ("a host without its name", KUBEONE.replace(", hostname: cp2", ""), Expected("table-name-missing", place=":7")),
]


@pytest.mark.parametrize(("name", "text", "expected"), REFUSED, ids=[case[0] for case in REFUSED])
def test_a_file_without_members_is_refused(name: str, text: str, expected: Expected) -> None:
    assert read_table(text).problems == (expected,)
