"""Other real control planes get new addresses under load: an old version, one host, endpoints, no --node-ip."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters
from harness.lab_change import LabChange
from harness.versions import NOW, OLD
from tests.support import real_state as state
from tests.support.lab_cluster import named

SHAPES = [
    ClusterSpec(NOW, joining=moving_masters(4, 4)),
    ClusterSpec(OLD, joining=moving_masters(4, 4)),
    ClusterSpec(NOW, endpoint="vip", node_ip=False),
    ClusterSpec(NOW, endpoint="dns"),
    ClusterSpec(OLD, endpoint="dns"),
    ClusterSpec(NOW, endpoint="first"),
    ClusterSpec(OLD, endpoint="first"),
    ClusterSpec(NOW, node_ip=False),
    ClusterSpec(OLD, node_ip=False),
    ClusterSpec(NOW, nodes=moving_masters(1, 1), endpoint="none"),
    ClusterSpec(OLD, nodes=moving_masters(1, 1), endpoint="none"),
]


@pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=named)
def test_every_step_succeeds_and_the_cluster_works(cluster: LabCluster, tmp_path: Path) -> None:
    spec, first = cluster.spec, cluster.spec.nodes[0]
    of_the_endpoint = {"endpoint": first.name} if spec.endpoint == "first" else {}
    real = LabChange(cluster, tmp_path, objects="kubeadm", **of_the_endpoint)
    with ApiLoad(cluster) as load:
        real.follow_the_order(until=f"{first.name} move")
        if not spec.node_ip:  # kubelet takes the address that its host's name leads to
            cluster.rename({node.name: str(node.new) for node in spec.nodes})
        real.follow_the_order(start=f"{first.name} move")
        load.wait_for(100)
    print(load.summary(), real.seconds(), sep="\n")
    assert load.lost() == []
    if len(spec.nodes) > 1 and spec.endpoint == "lb":
        assert load.unanswered == []
    state.the_change_is_whole(cluster, real)
    state.its_owner_works(cluster, drained=spec.nodes[1].name if len(spec.nodes) > 1 else "")
    state.old_addresses_are_off(cluster, real)
    accept(cluster)
