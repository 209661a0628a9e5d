"""A move and a recovery of a lab cluster in which etcd does not run on the control plane nodes."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import yaml

from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.manual_steps import boot_with_addresses
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, etcd_hosts, moving_masters
from harness.lab_move import WORKERS, accept_without_old_subnet, collect, without_disruption
from harness.lab_recovery import assert_recovered, assert_reports_pass, plan_next_addresses, recover
from harness.versions import CURRENT_VERSION
from tests.support.lab_cluster import lab_cluster

ETCD_HOSTS = tuple(replace(host, old=host.old + 20, new=host.new + 20) for host in etcd_hosts(2))
# etcd1 has a standalone kubelet, as in kubeadm's guide. etcd2 has only a service. The third member is on worker1.
SEPARATE = ClusterSpec(
    CURRENT_VERSION,
    nodes=moving_masters(1, 2),
    workers=WORKERS[:1],
    etcd_hosts=(*ETCD_HOSTS, WORKERS[0]),
    etcd_service=True,
    etcd_pods=("etcd1",),
    endpoint="vip",
    new_vip="192.168.110.5",
)


def assert_kubeadm_finds_etcd_on(cluster: LabCluster, side: str) -> None:
    text = cluster.get("configmap", "kubeadm-config", "--namespace=kube-system")["data"]["ClusterConfiguration"]
    expected = [f"https://{getattr(member, side)}:2379" for member in cluster.spec.members]
    assert yaml.safe_load(text)["etcd"]["external"]["endpoints"] == expected


def test_the_cluster_is_moved_and_later_recovered(tmp_path: Path) -> None:
    with lab_cluster(SEPARATE) as cluster:
        move = collect(cluster, tmp_path)
        with without_disruption(cluster):
            move.run_sh("apply")
        move.report()
        assert_kubeadm_finds_etcd_on(cluster, "new")
        accept_without_old_subnet(cluster)

        plan_next_addresses(cluster, **{host.name: str(host.new + 100) for host in cluster.spec.machines})
        boot_with_addresses(cluster)
        recover(cluster, tmp_path, cluster.spec.machines)
        assert_reports_pass(cluster, tmp_path)
        assert_kubeadm_finds_etcd_on(cluster, "new")
        assert_recovered(cluster)
