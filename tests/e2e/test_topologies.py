"""Other real control planes get new addresses under load: an old version, one host, endpoints, no --node-ip."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import spec_id

SPECS = [
    ClusterSpec(CURRENT_VERSION, joining=moving_masters(4, 4)),
    ClusterSpec(OLD_VERSION, joining=moving_masters(4, 4)),
    ClusterSpec(CURRENT_VERSION, endpoint="vip", node_ip=False),
    ClusterSpec(CURRENT_VERSION, endpoint="dns"),
    ClusterSpec(OLD_VERSION, endpoint="dns"),
    ClusterSpec(CURRENT_VERSION, endpoint="first"),
    ClusterSpec(OLD_VERSION, endpoint="first"),
    ClusterSpec(CURRENT_VERSION, node_ip=False),
    ClusterSpec(OLD_VERSION, node_ip=False),
    ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1), endpoint="none"),
    ClusterSpec(OLD_VERSION, nodes=moving_masters(1, 1), endpoint="none"),
]


@pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id)
def test_every_step_succeeds_and_the_cluster_works(cluster: LabCluster, tmp_path: Path) -> None:
    spec, first = cluster.spec, cluster.spec.nodes[0]
    endpoint_key = {"endpoint": first.name} if spec.endpoint == "first" else {}
    lab_change = LabChange(cluster, tmp_path, objects="kubeadm", **endpoint_key)
    with ApiLoad(cluster) as load:
        lab_change.run_plan(until=f"{first.name} move")
        if not spec.node_ip:
            # kubelet uses the address to which its host name resolves.
            cluster.rename({node.name: str(node.new) for node in spec.nodes})
        lab_change.run_plan(start=f"{first.name} move")
        load.wait_for(100)
    print(load.summary(), lab_change.format_durations(), sep="\n")
    assert load.lost() == []
    if len(spec.nodes) > 1 and spec.endpoint == "lb":
        assert load.unanswered == []
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    cluster_checks.assert_administration_works(cluster, drained=spec.nodes[1].name if len(spec.nodes) > 1 else "")
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change)
    accept(cluster)
