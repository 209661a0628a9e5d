"""A change of a Kubernetes 1.20 control plane whose container runtime is Docker."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from tests.support import cluster_checks as state
from tests.support.lab_cluster import lab_cluster

SPEC = ClusterSpec(version="1.20.3", docker=True)


@pytest.mark.parametrize("method", ["rolling", "restore"])
def test_a_change_loses_no_write(method: str, tmp_path: Path) -> None:
    with lab_cluster(SPEC) as cluster:
        real = LabChange(cluster, tmp_path, method=method, objects="kubeadm")
        with ApiLoad(cluster) as load:
            load.wait_for(100)
            if method == "restore":
                real.run_plan(until="master1 replace")
                load.send("pause")
                real.run_plan(start="master1 replace")
                load.send("resume")
            else:
                real.run_plan(until="master2 move")
                assert real.run_and_kill("master2", "apply", "move", before="mv /etc/kubernetes/").exit == 137
                real.run_plan(start="master2 move", until="master3 move")
                real.apply("master3", "move")
                real.undo("master3", "move")
                real.run_plan(start="master3 move")
            load.wait_for(100, 120)
        print(load.summary(), real.format_durations(), sep="\n")
        assert load.lost() == []
        state.assert_change_is_complete(cluster, real)
        state.create_deployment(cluster)
        state.assert_kubeadm_works(cluster, "master1")
        state.assert_works_without_old_addresses(cluster, real)
        accept(cluster)
