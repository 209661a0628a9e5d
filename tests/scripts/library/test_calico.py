"""Calico during a move of the whole cluster, with a fake kubectl."""

from __future__ import annotations

import copy
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcd_renumber.model.change import Change
from etcd_renumber.model.nodes import PluginSetup
from etcd_renumber.planning.command_values import is_allowed
from tests.support import lib_call
from tests.support.addon_phases import FakeCluster, commands_of, daemonset, node_objects, plan_with
from tests.support.cluster_moves import CALICO

FELIX = "felixconfigurations.crd.projectcalico.org/default"
INFORMATION = "clusterinformations.crd.projectcalico.org/default"
METHOD = "IP_AUTODETECTION_METHOD"
TUNNEL_SOURCES = {f"192.168.{subnet}.{host}/32" for subnet in (100, 110) for host in (10, 11, 51)}


@pytest.fixture(scope="module")
def change(tmp_path_factory: pytest.TempPathFactory) -> Change:
    return plan_with(tmp_path_factory.mktemp("plan"), CALICO)


def cluster_with(root: Path, change: Change, ip: str = "autodetect", **variables: str) -> FakeCluster:
    env = [{"name": name, "value": value} for name, value in {"IP": ip, **variables}.items()]
    objects = {
        "daemonset/calico-node": daemonset("kube-system", {"name": "calico-node", "env": env}),
        FELIX: {"metadata": {"resourceVersion": "7"}, "spec": {"externalNodesList": ["10.9.0.0/24"]}},
        INFORMATION: {"spec": {"calicoVersion": "v3.29.1"}},
        "installations.operator.tigera.io/default": {
            "spec": {"calicoNetwork": {"nodeAddressAutodetectionV4": {"firstFound": True}}}
        },
    }
    return FakeCluster(root, change, objects)


def variables_of(cluster: FakeCluster) -> dict[str, Any]:
    container = cluster.objects["daemonset/calico-node"]["spec"]["template"]["spec"]["containers"][0]
    return {variable["name"]: variable["value"] for variable in container["env"]}


def sources_of(cluster: FakeCluster) -> set[str]:
    return set(cluster.objects[FELIX]["spec"]["externalNodesList"])


@pytest.mark.parametrize(("operator", "method"), [(False, ""), (False, "can-reach=$(NODEIP)"), (True, "first-found")])
def test_a_rollback_restores_everything_after_runs_that_were_killed(
    tmp_path: Path, change: Change, operator: bool, method: str
) -> None:
    setup = PluginSetup(installer="operator" if operator else "manifest")
    change = replace(change, cluster=replace(change.cluster, addons=replace(CALICO, plugin_setup=setup)))
    cluster = cluster_with(tmp_path, change, **({METHOD: method} if method else {}))
    original = copy.deepcopy(cluster.objects)

    assert [cluster.run("apply", "widen-addons", kill_after=1).returncode for _ in range(3)] == [-9, -9, 0]
    assert variables_of(cluster)[METHOD] == "kubernetes-internal-ip"
    assert sources_of(cluster) == TUNNEL_SOURCES | {"10.9.0.0/24"}

    assert cluster.run("undo", "widen-addons", kill_after=1).returncode == -9
    cluster.run_or_fail("undo", "widen-addons")
    assert cluster.objects == original


def test_tunnel_sources_are_removed_at_the_end_and_the_method_stays(tmp_path: Path, change: Change) -> None:
    cluster = cluster_with(tmp_path, change)
    del cluster.objects[FELIX]["spec"]["externalNodesList"]
    assert cluster.run("plan", "widen-addons").stdout.count("would run") == 2 and METHOD not in variables_of(cluster)
    cluster.run_or_fail("apply", "widen-addons")
    cluster.serve("nodes", node_objects("new"))
    cluster.run_or_fail("apply", "restore-addons")
    assert (cluster.objects[FELIX]["spec"], variables_of(cluster)[METHOD]) == ({}, "kubernetes-internal-ip")
    cluster.run_or_fail("undo", "restore-addons")
    assert sources_of(cluster) == TUNNEL_SOURCES


@pytest.mark.parametrize("case", ["no autodetection", "another network"])
def test_the_method_stays_if_it_does_not_decide_about_a_moving_address(
    tmp_path: Path, change: Change, case: str
) -> None:
    cluster = cluster_with(tmp_path, change, "none" if case == "no autodetection" else "autodetect")
    nodes = node_objects("old")
    for number, node in enumerate(nodes if case == "another network" else [], start=1):
        node["metadata"]["annotations"]["projectcalico.org/IPv4Address"] = f"10.8.0.{number}/24"
    cluster.serve("nodes", nodes)
    cluster.run_or_fail("apply", "widen-addons")
    assert METHOD not in variables_of(cluster)


def test_a_node_whose_address_the_new_method_would_change_is_refused(tmp_path: Path, change: Change) -> None:
    cluster, nodes = cluster_with(tmp_path, change), node_objects("old")
    nodes[1]["metadata"]["annotations"]["projectcalico.org/IPv4Address"] = "192.168.100.1/24"
    cluster.serve("nodes", nodes)
    assert cluster.refusal("apply", "widen-addons") == (3, "calico-address-differs")


def test_calico_without_its_resources_in_the_api_is_refused(tmp_path: Path, change: Change) -> None:
    cluster = cluster_with(tmp_path, change)
    del cluster.objects[INFORMATION]
    assert cluster.refusal("apply", "widen-addons") == (3, "kubectl-failed")


@pytest.mark.parametrize(
    ("version", "status"),
    [("v3.9.6", 3), ("v3.21.6", 3), ("v3.22.3", 3), ("v3.23.1", 3), ("v3.22.4", 0), ("v3.30.0", 0)],
)
def test_a_version_without_a_working_method_is_refused(tmp_path: Path, version: str, status: int) -> None:
    assert lib_call.call(tmp_path, f"calico_version={version}; require_changeable_calico_method").returncode == status


@pytest.mark.parametrize(
    ("published", "count"), [("192.168.100.10/24", 1), ("192.168.110.10/23", 0), ("10.8.0.1/24", 0)]
)
def test_a_node_publishes_its_new_address_only_in_place_of_the_old_one(
    tmp_path: Path, change: Change, published: str, count: int
) -> None:
    result = lib_call.call(
        tmp_path,
        f"""own_node() {{ echo {published}; }}
        restart_own_pod() {{ echo restarted; }}
        node_api() {{ :; }}
        ip() {{ echo '2: eth0    inet 192.168.110.10/23 scope global eth0'; }}
        calico_switch 192.168.100.10 192.168.110.10""",
    )
    patches = commands_of(result)
    assert result.returncode == 0 and result.stdout.endswith("restarted\n")
    assert ['IPv4Address":"192.168.110.10/23"' in line for line in patches] == [True] * count
    member = change.cluster.mapping.members[0]
    assert all(is_allowed(change, member, "apply", "switch", line, completed=True) for line in commands_of(result))


@pytest.mark.parametrize(("server", "status"), [("192.168.100.10", 3), ("192.168.110.10", 0)])
def test_calicos_own_api_address_blocks_the_removal(tmp_path: Path, change: Change, server: str, status: int) -> None:
    check = "check() { require_no_blocking_reference calico_references; }\n"
    cluster = FakeCluster(tmp_path, change, {}, check)
    cluster.serve("configmaps", [{"metadata": {"namespace": "calico"}, "data": {"KUBERNETES_SERVICE_HOST": server}}])
    assert cluster.run("apply", "check").returncode == status


def test_with_on_delete_the_pods_are_replaced_to_get_the_new_method(tmp_path: Path, change: Change) -> None:
    cluster = cluster_with(tmp_path, change)
    cluster.fakes = 'replace_pods() { echo "replaced $*"; }\n'
    calico = cluster.objects["daemonset/calico-node"]
    calico["spec"]["updateStrategy"]["type"] = "OnDelete"
    del calico["status"]["updatedNumberScheduled"]
    assert "replaced kube-system k8s-app=calico-node" in cluster.run("apply", "widen-addons").stdout


@pytest.mark.parametrize(
    ("phase", "needed"),
    [
        ("switch", "keep-pod-paths"),
        ("check-references", "release-pod-paths"),
        ("remove-address", "release-pod-paths"),
        ("finish", "release-pod-paths"),
    ],
)
def test_the_phases_for_the_paths_cannot_be_left_out(tmp_path: Path, change: Change, phase: str, needed: str) -> None:
    fakes = "completed_before=' move '; require_reviewed_node() { :; }; require_kube_proxy_configmap_updated() { :; }\n"
    result = FakeCluster(tmp_path, change, {}, fakes).run("apply", phase)
    assert (result.returncode, commands_of(result)) == (3, []) and needed in result.stderr
