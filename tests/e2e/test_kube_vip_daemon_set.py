"""A recovery with real kube-vip as a DaemonSet."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.endpoint import KUBE_VIP_FILE
from etcd_renumber.rehearsal.kubeadm.external_addons import addon_text
from harness.lab_recovery import assert_recovered, assert_reports_pass, boot_in_new_subnet, recover
from tests.support.kube_vip_lab import SPEC
from tests.support.lab_cluster import lab_cluster

MANIFEST = "endpoint/daemonset.yaml"
NAMESPACE = "--namespace=kube-system"


@pytest.fixture
def cluster() -> Iterator[LabCluster]:
    if not addon_text(SPEC, MANIFEST):
        pytest.skip(f"{SPEC.addons[0]}/{MANIFEST} is missing: see kube-vip in docs/lab.md")
    with lab_cluster(SPEC) as running:
        replace_static_pods(running)
        yield running


def replace_static_pods(cluster: LabCluster) -> None:
    """Change to the DaemonSet. kubeadm cannot create a cluster with it."""
    cluster.apply(addon_text(SPEC, MANIFEST))
    wait_for_rollout(cluster, "daemonset/kube-vip-ds")
    for node in SPEC.nodes:
        cluster[node.name].run_or_fail(["rm", KUBE_VIP_FILE])
    machines = [cluster[node.name] for node in SPEC.nodes]
    machines[0].wait_for(
        lambda: all(len(machine.processes("kube-vip")) == 1 for machine in machines), 90, "the static pods have gone"
    )
    acceptance.wait_until_working(cluster)


def prepare_for_power_cut(cluster: LabCluster) -> None:
    """Point kube-vip to its own API server. By default it needs kube-proxy, which needs the VIP after a boot."""
    variables = [
        {"name": "KUBERNETES_SERVICE_HOST", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}},
        {"name": "KUBERNETES_SERVICE_PORT", "value": "6443"},
    ]
    patch = json.dumps({"spec": {"template": {"spec": {"containers": [{"name": "kube-vip", "env": variables}]}}}})
    for name in cluster.kubectl_or_fail("get", "daemonsets", NAMESPACE, "--output=name").split():
        if "kube-vip" in name:
            cluster.kubectl_or_fail("patch", name, NAMESPACE, f"--patch={patch}")
            wait_for_rollout(cluster, name)


def wait_for_rollout(cluster: LabCluster, name: str) -> None:
    cluster.kubectl_or_fail("rollout", "status", name, NAMESPACE, "--timeout=5s", seconds=180)


def test_a_recovery_starts_the_vip(cluster: LabCluster, tmp_path: Path) -> None:
    boot_in_new_subnet(cluster)
    recover(cluster, tmp_path, SPEC.nodes[:1], f"--api-address={SPEC.new_vip}")
    assert_reports_pass(cluster, tmp_path)
    prepare_for_power_cut(cluster)
    assert_recovered(cluster)
