"""A change of a Kubernetes 1.20 control plane whose container runtime is Docker."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_change import LabChange
from tests.support import real_state as state
from tests.support.lab_cluster import lab_cluster

SPEC = ClusterSpec(version="1.20.3", docker=True)


@pytest.mark.parametrize("method", ["rolling", "restore"])
def test_a_change_loses_no_write(method: str, tmp_path: Path) -> None:
    with lab_cluster(SPEC) as cluster:
        real = LabChange(cluster, tmp_path, method=method, objects="kubeadm")
        with ApiLoad(cluster) as load:
            load.wait_for(100)
            if method == "restore":
                real.follow_the_order(until="master1 replace")
                load.send("pause")
                real.follow_the_order(start="master1 replace")
                load.send("resume")
            else:
                real.follow_the_order(until="master2 move")
                assert real.killed("master2", "apply", "move", before="mv /etc/kubernetes/").exit == 137
                real.follow_the_order(start="master2 move", until="master3 move")
                real.apply("master3", "move")
                real.undo("master3", "move")
                real.follow_the_order(start="master3 move")
            load.wait_for(100, 120)
        print(load.summary(), real.seconds(), sep="\n")
        assert load.lost() == []
        state.the_change_is_whole(cluster, real)
        state.a_deployment_gets_its_pods(cluster)
        state.kubeadm_works(cluster, "master1")
        state.old_addresses_are_off(cluster, real)
        accept(cluster)
