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
from tests.support import cluster_checks as state
from tests.support.lab_cluster import spec_id
from tests.support.waiting import wait_for_cluster

# Before, a kubelet said NotReady in its first report after each start (kubernetes/kubernetes, pull request 124430).
SAYS_READY_AT_ONCE = (1, 31)
CONF, WORKER = "/etc/kubernetes/kubelet.conf", "worker1"
SHAPES = [
    ClusterSpec(version, nodes=moving_masters(1, 1), workers=(worker(1),), endpoint="none")
    for version in (CURRENT_VERSION, OLD_VERSION)
]
BALANCED = ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1), workers=(worker(1),))
POD = """apiVersion: v1
kind: Pod
metadata: {{name: stays}}
spec:
  nodeName: worker1
  containers:
  - {{name: stays, image: "{image}", imagePullPolicy: IfNotPresent}}
"""


def a_pod_runs_on_the_worker(made: LabCluster) -> str:
    """Run a pod on the worker, and return the ID of its container."""
    ran = made.kubectl("apply", "-f", "-", stdin=POD.format(image=made.programs.pause))
    assert ran.exit == 0, ran.text
    wait_for_cluster("a pod on the worker", 90, lambda: container(made) != "")
    return container(made)


def container(made: LabCluster) -> str:
    return state.jsonpath(made, "{.status.containerStatuses[0].containerID}", "pod", "stays")


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=spec_id, scope="function")
def test_a_worker_follows_its_control_plane_node_and_no_pod_stops(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, workers=[{"name": WORKER}], objects="kubeadm")
    old, new = (str(getattr(cluster.spec.nodes[0], which)) for which in ("old", "new"))
    assert f"server: https://{old}:6443" in cluster[WORKER].read_text(CONF)
    before, ready = a_pod_runs_on_the_worker(cluster), state.ready_since(cluster)[WORKER]
    with ApiLoad(cluster) as load:
        real.run_plan(until=f"{WORKER} move")
        assert real.kill_at_every_command(WORKER, "apply", "move") > 3
        real.run_checked(WORKER, "verify", "move")
        assert real.kill_at_every_command(WORKER, "undo", "move") > 3
        real.apply(WORKER, "move")
        real.undo(WORKER, "move")
        assert f"server: https://{old}:6443" in cluster[WORKER].read_text(CONF)
        real.run_plan(start=f"{WORKER} move")
        load.wait_for(100)
    print(load.summary(), real.format_durations(), sep="\n")
    assert load.lost() == []
    assert f"server: https://{new}:6443" in cluster[WORKER].read_text(CONF)
    state.assert_change_is_complete(cluster, real)
    state.assert_works_without_old_addresses(cluster, real)
    now = state.ready_since(cluster)[WORKER]
    assert now and (now == ready or cluster.spec.minor < SAYS_READY_AT_ONCE), "it was Ready all through"
    assert container(cluster) == before
    accept(cluster)


@pytest.mark.parametrize("cluster", [BALANCED], indirect=True, ids=spec_id, scope="function")
def test_with_an_endpoint_there_is_nothing_to_do(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, workers=[{"name": WORKER}], objects="kubeadm")
    conf = cluster[WORKER].read_text(CONF)
    real.run_plan()
    said = [ran.text for words, _, ran in real.history if words == f"{WORKER} apply move"]
    assert len(said) == 1 and "api.cluster.test:6443" in said[0] and " 0 commands run" in said[0]
    assert cluster[WORKER].read_text(CONF) == conf
    accept(cluster)


PROXY = """defaults
  mode tcp
  timeout connect 2s
  timeout client 1h
  timeout server 1h
  default-server inter 500ms fall 2 rise 1
listen api
  bind 127.0.0.1:7443
"""


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=spec_id, scope="function")
def test_a_balancer_on_the_worker_must_have_the_new_address_first(cluster: LabCluster, tmp_path: Path) -> None:
    """As with Kubespray and kubeasz, kubelet connects to a local HAProxy that lists the control plane nodes."""
    worker1, (master,) = cluster[WORKER], cluster.spec.nodes

    def balance(*addresses: object) -> None:
        servers = "".join(f"  server {n} {address}:6443 check\n" for n, address in enumerate(addresses))
        worker1.write_text("/etc/haproxy/haproxy.cfg", PROXY + servers)
        worker1.run_or_fail(["systemctl", "restart", "haproxy"])

    worker1.enable("haproxy")
    balance(master.old)
    worker1.write_text("/etc/hosts", worker1.read_text("/etc/hosts") + "127.0.0.1 kubernetes\n")
    worker1.run_or_fail(["sed", "-i", f"s#https://{master.old}:6443#https://kubernetes:7443#", CONF])
    worker1.run_or_fail(["systemctl", "restart", "kubelet"])
    real = LabChange(cluster, tmp_path, workers=[{"name": WORKER}], objects="kubeadm")
    with ApiLoad(cluster) as load:
        real.run_plan(until=f"{WORKER} move")
        refused = real.run_checked(WORKER, "apply", "move", expect=3).text
        assert "/etc/haproxy/haproxy.cfg" in refused and "[endpoint-not-updated]" in refused
        balance(master.old, master.new)
        real.run_plan(start=f"{WORKER} move")
        load.wait_for(100)
    assert load.lost() == []
    state.assert_change_is_complete(cluster, real)
    state.assert_works_without_old_addresses(cluster, real)
    accept(cluster)
