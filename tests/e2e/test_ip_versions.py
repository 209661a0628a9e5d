"""A move of a dual-stack cluster whose IPv4 addresses change, and a recovery of an IPv6 cluster."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm import dual_stack
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.lab.addresses import strip_prefix
from harness.lab_move import SINGLE, accept_without_old_subnet, collect, without_disruption
from harness.lab_recovery import assert_recovered, assert_reports_pass, boot_in_new_subnet, recover
from tests.support.lab_cluster import lab_cluster

DUAL_STACK = replace(SINGLE, workers=SINGLE.workers[:1], joining=(), dual_stack=True)
IPV6 = replace(
    SINGLE,
    nodes=(NodeSpec("master1", ip_address("fd00:a::10"), ip_address("fd00:b::10")),),
    workers=(NodeSpec("worker1", ip_address("fd00:a::51"), ip_address("fd00:b::51")),),
    joining=(),
    pods=dual_stack.PODS,
    services=dual_stack.SERVICES,
)


@pytest.mark.parametrize("spec", [DUAL_STACK], ids=["dual-stack"])
def test_the_cluster_moves_unnoticed(spec: ClusterSpec, tmp_path: Path) -> None:
    destination = (f"--to={spec.subnets[1]}", f"--gateway={strip_prefix(spec.gateways[1])}")
    with lab_cluster(spec) as cluster:
        move = collect(cluster, tmp_path, options=destination)
        with without_disruption(cluster):
            move.run_sh("apply")
        move.report()
        assert_every_address_is_reported(cluster)
        accept_without_old_subnet(cluster)


@pytest.mark.parametrize("spec", [IPV6], ids=["IPv6"])
def test_the_cluster_is_recovered(spec: ClusterSpec, tmp_path: Path) -> None:
    with lab_cluster(spec) as cluster:
        boot_in_new_subnet(cluster)
        recover(cluster, tmp_path, spec.nodes)
        assert_reports_pass(cluster, tmp_path)
        assert_every_address_is_reported(cluster)
        assert_recovered(cluster)


def assert_every_address_is_reported(cluster: LabCluster) -> None:
    spec = cluster.spec
    for node in spec.machines:
        expected = [node.new, dual_stack.address_of(spec, node)] if spec.dual_stack else [node.new]
        entries = cluster.get("node", node.name)["status"]["addresses"]
        assert [ip_address(entry["address"]) for entry in entries if entry["type"] == "InternalIP"] == expected
