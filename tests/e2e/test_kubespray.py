"""A move and a recovery of a lab cluster whose nodes are configured as Kubespray does it."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.manual_steps import boot_with_addresses
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_move import WORKERS, accept_without_old_subnet, collect, without_disruption
from harness.lab_recovery import assert_recovered, assert_reports_pass, plan_next_addresses, recover
from harness.versions import CURRENT_VERSION
from tests.support import installer_layout as layout
from tests.support.lab_cluster import lab_cluster

FOUR_NODES = ClusterSpec(CURRENT_VERSION, endpoint="first", etcd_service=True, workers=WORKERS[:1])


def assert_layout_follows(cluster: LabCluster) -> None:
    """Check that each kubelet is still bound and reachable, that backups work, and that nginx has the new backends."""
    for node in cluster.kubernetes_nodes():
        assert f"{node.new}:10250" in cluster[node.name].run_or_fail(["ss", "-Hltn"])
        cluster.kubectl_or_fail("get", f"--raw=/api/v1/nodes/{node.name}/proxy/healthz")
    backends = cluster["worker1"].read_text(layout.NGINX_CONFIG)
    for node in cluster.spec.nodes:
        cluster[node.name].run_or_fail([layout.BACKUP_SCRIPT])
        assert f"{node.new}:6443" in backends and f"{node.old}:6443" not in backends


def test_the_whole_cluster_is_moved_and_later_recovered(tmp_path: Path) -> None:
    with lab_cluster(FOUR_NODES) as cluster:
        layout.convert_to_kubespray(cluster, tmp_path)
        for node in cluster.spec.nodes:
            layout.install_backup_script(cluster[node.name], str(node.old))
        move = collect(cluster, tmp_path)
        assert layout.KUBEADM_CONFIG in (move.folder / "RUNBOOK.md").read_text()
        with without_disruption(cluster):
            move.run_sh("apply")
        move.report()
        assert_layout_follows(cluster)
        accept_without_old_subnet(cluster)

        plan_next_addresses(cluster, **{node.name: str(node.new + 100) for node in cluster.kubernetes_nodes()})
        boot_with_addresses(cluster)
        recover(cluster, tmp_path, cluster.kubernetes_nodes())
        assert_reports_pass(cluster, tmp_path)
        assert_layout_follows(cluster)
        assert_recovered(cluster)
