"""The change of README.md on a real control plane under load, from `collect` to `report`."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from etcd_renumber.rehearsal.kubeadm.workstation import ADDRESS_COMMAND
from harness.lab_change import on_workstation, performing_manual_steps
from harness.versions import CURRENT_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import lab_cluster
from tests.support.readme_change import follow_readme
from tests.support.ssh import AS_ROOT

pytestmark = AS_ROOT


def test_a_real_control_plane_from_collect_to_the_report(tmp_path: Path) -> None:
    with lab_cluster(ClusterSpec(CURRENT_VERSION)) as cluster:
        with ApiLoad(cluster) as load, performing_manual_steps(cluster, tmp_path / "out/prod"):
            operator = partial(on_workstation, cluster, tmp_path)
            follow_readme(cluster, operator, ADDRESS_COMMAND, tmp_path, "review", "rehearse")
            load.wait_for(100)
        print(load.summary())
        assert load.lost() == []
        cluster_checks.assert_node_addresses(cluster, "new")
        cluster_checks.assert_administration_works(cluster)
        accept(cluster)
