"""A move and a recovery with the real Cilium. docs/lab.md describes the add-on that this test needs."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_move import SINGLE, accept_without_old_subnet, collect, without_disruption
from harness.lab_recovery import assert_recovered, assert_reports_pass, boot_in_first_subnet, recover
from tests.support.lab_cluster import addon_directory, lab_cluster

SPEC = replace(SINGLE, joining=(), network_plugin=addon_directory("cilium-without-kube-proxy"), kube_proxy=False)


def test_a_move_without_kube_proxy_loses_no_connection_and_a_recovery_follows(tmp_path: Path) -> None:
    with lab_cluster(SPEC) as cluster:
        settings = settings_of(cluster)
        assert settings["kube-proxy-replacement"] == "true"
        move = collect(cluster, tmp_path)
        with without_disruption(cluster):
            move.run_sh("apply")
        move.report()
        assert settings_of(cluster) == settings
        assert_cilium_has_moved(cluster)
        accept_without_old_subnet(cluster)

        boot_in_first_subnet(cluster)
        recover(cluster, tmp_path, cluster.spec.machines)
        assert_reports_pass(cluster, tmp_path)
        assert_cilium_has_moved(cluster)
        assert_recovered(cluster)


def settings_of(cluster: LabCluster) -> dict[str, str]:
    return dict(cluster.get("configmap", "cilium-config", "--namespace=kube-system")["data"])


def assert_cilium_has_moved(cluster: LabCluster) -> None:
    """Check the CiliumNodes, and the API's address in every pod of Cilium."""
    published = {
        item["metadata"]["name"]: [entry["ip"] for entry in item["spec"]["addresses"] if entry["type"] == "InternalIP"]
        for item in cluster.get("ciliumnodes")["items"]
    }
    assert published == {node.name: [str(node.new)] for node in cluster.spec.machines}

    pods = cluster.get("pods", "--namespace=kube-system", "--selector=app.kubernetes.io/part-of=cilium")["items"]
    servers = {
        variable["value"]
        for pod in pods
        for container in (*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"])
        for variable in container.get("env", ())
        if variable["name"] == "KUBERNETES_SERVICE_HOST"
    }
    assert servers == set(published["master1"])
