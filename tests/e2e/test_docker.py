"""A change of a Kubernetes 1.20 control plane whose container runtime is Docker."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from tests.support import cluster_checks
from tests.support.lab_cluster import lab_cluster

SPEC = ClusterSpec(version="1.20.3", docker=True)


@pytest.mark.parametrize("method", ["rolling", "restore"])
def test_a_change_loses_no_write(method: str, tmp_path: Path) -> None:
    with lab_cluster(SPEC) as cluster:
        lab_change = LabChange(cluster, tmp_path, method=method, objects="kubeadm")
        with ApiLoad(cluster) as load:
            load.wait_for(100)
            if method == "restore":
                lab_change.run_plan(until="master1 replace")
                load.send("pause")
                lab_change.run_plan(start="master1 replace")
                load.send("resume")
            else:
                lab_change.run_plan(until="master2 move")
                assert lab_change.run_and_kill("master2", "apply", "move", before="mv /etc/kubernetes/").exit == 137
                lab_change.run_plan(start="master2 move", until="master3 move")
                lab_change.apply("master3", "move")
                lab_change.undo("master3", "move")
                lab_change.run_plan(start="master3 move")
            load.wait_for(100, 120)
        print(load.summary(), lab_change.format_durations(), sep="\n")
        assert load.lost() == []
        cluster_checks.assert_change_is_complete(cluster, lab_change)
        cluster_checks.create_deployment(cluster)
        cluster_checks.assert_kubeadm_works(cluster, "master1")
        cluster_checks.assert_works_without_old_addresses(cluster, lab_change)
        accept(cluster)
