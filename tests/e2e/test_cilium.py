"""Moves, recoveries and a rollback with the real Cilium. docs/lab.md lists the add-ons that these tests need."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_move import (
    NEW_SUBNET,
    SINGLE,
    accept_without_old_subnet,
    assert_cluster_is_on,
    collect,
    without_disruption,
)
from harness.lab_recovery import assert_recovered, assert_reports_pass, boot_in_new_subnet, recover
from tests.support.lab_cluster import addon_directory, lab_cluster

MODES = ("with-kube-proxy", "without-kube-proxy")


@pytest.mark.parametrize("mode", MODES)
def test_a_move_loses_no_connection(mode: str, tmp_path: Path) -> None:
    with lab_cluster(spec_of(mode)) as cluster:
        settings = settings_of(cluster)
        assert settings["kube-proxy-replacement"] == ("false" if cluster.spec.kube_proxy else "true")
        move = collect(cluster, tmp_path)
        with without_disruption(cluster):
            move.run_sh("apply")
        move.report()
        assert settings_of(cluster) == settings
        assert_cilium_is_on(cluster, "new")
        accept_without_old_subnet(cluster)


@pytest.mark.parametrize("mode", MODES)
def test_a_cluster_is_recovered(mode: str, tmp_path: Path) -> None:
    with lab_cluster(spec_of(mode)) as cluster:
        boot_in_new_subnet(cluster)
        recover(cluster, tmp_path, cluster.spec.machines)
        assert_reports_pass(cluster, tmp_path)
        assert_cilium_is_on(cluster, "new")
        assert_recovered(cluster)


def test_a_move_is_rolled_back_after_the_objects_have_switched(tmp_path: Path) -> None:
    with lab_cluster(spec_of("without-kube-proxy")) as cluster:
        settings = settings_of(cluster)
        move = collect(cluster, tmp_path)
        with without_disruption(cluster):
            move.run_sh("apply", "--to", move.steps_of("switch-objects")[0].line)
            move.run_sh("undo")
        assert settings_of(cluster) == settings
        assert_cilium_is_on(cluster, "old")
        assert_cluster_is_on(cluster, "old")
        cluster.retire_subnet(NEW_SUBNET)
        acceptance.accept(cluster)


def spec_of(mode: str) -> ClusterSpec:
    plugin = addon_directory(f"cilium-{mode}")
    return replace(SINGLE, joining=(), network_plugin=plugin, kube_proxy=mode == "with-kube-proxy")


def settings_of(cluster: LabCluster) -> dict[str, str]:
    return dict(cluster.get("configmap", "cilium-config", "--namespace=kube-system")["data"])


def assert_cilium_is_on(cluster: LabCluster, side: str) -> None:
    """Check the CiliumNodes, and the API's address in every pod of Cilium."""
    published = {
        item["metadata"]["name"]: [entry["ip"] for entry in item["spec"]["addresses"] if entry["type"] == "InternalIP"]
        for item in cluster.get("ciliumnodes")["items"]
    }
    assert published == {node.name: [str(getattr(node, side))] for node in cluster.spec.machines}

    pods = cluster.get("pods", "--namespace=kube-system", "--selector=app.kubernetes.io/part-of=cilium")["items"]
    servers = {
        variable["value"]
        for pod in pods
        for container in (*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"])
        for variable in container.get("env", ())
        if variable["name"] == "KUBERNETES_SERVICE_HOST"
    }
    assert servers == (set() if cluster.spec.kube_proxy else set(published["master1"]))
