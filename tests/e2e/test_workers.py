"""A worker in a real cluster without an endpoint follows its only control plane node.

It stays Ready and keeps its pods.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters, worker
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import spec_id
from tests.support.waiting import wait_for_cluster

# An older kubelet reports NotReady in its first status after each start (kubernetes/kubernetes, pull request 124430).
STAYS_READY_SINCE = (1, 31)
KUBELET_CONF, WORKER = "/etc/kubernetes/kubelet.conf", "worker1"
SPECS = [
    ClusterSpec(version, nodes=moving_masters(1, 1), workers=(worker(1),), endpoint="none")
    for version in (CURRENT_VERSION, OLD_VERSION)
]
WITH_LOAD_BALANCER = ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1), workers=(worker(1),))
POD = """apiVersion: v1
kind: Pod
metadata: {{name: stays}}
spec:
  nodeName: worker1
  containers:
  - {{name: stays, image: "{image}", imagePullPolicy: IfNotPresent}}
"""


def start_pod_on_worker(cluster: LabCluster) -> str:
    """Run a pod on the worker, and return the ID of its container."""
    result = cluster.kubectl("apply", "-f", "-", stdin=POD.format(image=cluster.programs.pause))
    assert result.exit == 0, result.text
    wait_for_cluster("a pod on the worker", 90, lambda: container_id(cluster) != "")
    return container_id(cluster)


def container_id(cluster: LabCluster) -> str:
    return cluster_checks.jsonpath(cluster, "{.status.containerStatuses[0].containerID}", "pod", "stays")


@pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id, scope="function")
def test_a_worker_follows_its_control_plane_node_and_no_pod_stops(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, workers=[{"name": WORKER}], objects="kubeadm")
    old, new = (str(getattr(cluster.spec.nodes[0], side)) for side in ("old", "new"))
    assert f"server: https://{old}:6443" in cluster[WORKER].read_text(KUBELET_CONF)
    container_before, ready_before = start_pod_on_worker(cluster), cluster_checks.ready_since(cluster)[WORKER]
    with ApiLoad(cluster) as load:
        lab_change.run_plan(until=f"{WORKER} move")
        assert lab_change.kill_at_every_command(WORKER, "apply", "move") > 3
        lab_change.run_checked(WORKER, "verify", "move")
        assert lab_change.kill_at_every_command(WORKER, "undo", "move") > 3
        lab_change.apply(WORKER, "move")
        lab_change.undo(WORKER, "move")
        assert f"server: https://{old}:6443" in cluster[WORKER].read_text(KUBELET_CONF)
        lab_change.run_plan(start=f"{WORKER} move")
        load.wait_for(100)
    print(load.summary(), lab_change.format_durations(), sep="\n")
    assert load.lost() == []
    assert f"server: https://{new}:6443" in cluster[WORKER].read_text(KUBELET_CONF)
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change)
    ready_after = cluster_checks.ready_since(cluster)[WORKER]
    assert ready_after and (ready_after == ready_before or cluster.spec.minor < STAYS_READY_SINCE), (
        "the worker was Ready throughout"
    )
    assert container_id(cluster) == container_before
    accept(cluster)


@pytest.mark.parametrize("cluster", [WITH_LOAD_BALANCER], indirect=True, ids=spec_id, scope="function")
def test_with_an_endpoint_there_is_nothing_to_do(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, workers=[{"name": WORKER}], objects="kubeadm")
    conf = cluster[WORKER].read_text(KUBELET_CONF)
    lab_change.run_plan()
    outputs = [result.text for command, _, result in lab_change.history if command == f"{WORKER} apply move"]
    assert len(outputs) == 1 and "api.cluster.test:6443" in outputs[0] and " 0 commands run" in outputs[0]
    assert cluster[WORKER].read_text(KUBELET_CONF) == conf
    accept(cluster)


LOCAL_HAPROXY = """defaults
  mode tcp
  timeout connect 2s
  timeout client 1h
  timeout server 1h
  default-server inter 500ms fall 2 rise 1
listen api
  bind 127.0.0.1:7443
"""


@pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id, scope="function")
def test_a_balancer_on_the_worker_must_have_the_new_address_first(cluster: LabCluster, tmp_path: Path) -> None:
    """As with Kubespray and kubeasz, kubelet connects to a local HAProxy that lists the control plane nodes."""
    worker1, (master,) = cluster[WORKER], cluster.spec.nodes

    def set_backends(*addresses: object) -> None:
        servers = "".join(f"  server {n} {address}:6443 check\n" for n, address in enumerate(addresses))
        worker1.write_text("/etc/haproxy/haproxy.cfg", LOCAL_HAPROXY + servers)
        worker1.run_or_fail(["systemctl", "restart", "haproxy"])

    worker1.enable("haproxy")
    set_backends(master.old)
    worker1.write_text("/etc/hosts", worker1.read_text("/etc/hosts") + "127.0.0.1 kubernetes\n")
    worker1.run_or_fail(["sed", "-i", f"s#https://{master.old}:6443#https://kubernetes:7443#", KUBELET_CONF])
    worker1.run_or_fail(["systemctl", "restart", "kubelet"])
    lab_change = LabChange(cluster, tmp_path, workers=[{"name": WORKER}], objects="kubeadm")
    with ApiLoad(cluster) as load:
        lab_change.run_plan(until=f"{WORKER} move")
        output = lab_change.run_checked(WORKER, "apply", "move", expect=3).text
        assert "/etc/haproxy/haproxy.cfg" in output and "[endpoint-not-updated]" in output
        set_backends(master.old, master.new)
        lab_change.run_plan(start=f"{WORKER} move")
        load.wait_for(100)
    assert load.lost() == []
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change)
    accept(cluster)
