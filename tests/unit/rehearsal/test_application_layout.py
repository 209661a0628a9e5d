"""The addresses of the lab's applications, and the topologies that can have them."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import ip_address

import pytest

from etcd_renumber.rehearsal.kubeadm import netplan
from etcd_renumber.rehearsal.kubeadm.applications import layout
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec, worker

SPEC = ClusterSpec(workers=(worker(1, moves=True), worker(2, moves=True)), applications=True)
UNSUPPORTED = {
    "one worker": replace(SPEC, workers=SPEC.workers[:1]),
    "a node in the pool": replace(SPEC, workers=(*SPEC.workers, worker(150))),
    "an old version": replace(SPEC, version="1.20.3"),
    "IPv6": replace(SPEC, nodes=(NodeSpec("master1", ip_address("fd00:1::10"), ip_address("fd00:2::10")),)),
}


def test_a_pool_address_keeps_its_host_part() -> None:
    assert layout.topology_problems(SPEC) == []
    assert layout.pool_addresses(SPEC, 203) == (ip_address("192.168.100.203"), ip_address("192.168.110.203"))


@pytest.mark.parametrize("spec", UNSUPPORTED.values(), ids=list(UNSUPPORTED))
def test_an_unsupported_topology_is_refused_only_with_applications(spec: ClusterSpec) -> None:
    assert [problem.code for problem in layout.topology_problems(spec)] == ["lab-applications-unsupported"]
    assert layout.topology_problems(replace(spec, applications=False)) == []


@pytest.mark.parametrize("servers", [[], ["192.168.100.1"]])
def test_name_servers_are_read_from_netplan(servers: list[str]) -> None:
    assert netplan.name_servers(netplan.render(["192.168.100.10/24"], "192.168.100.1", servers)) == servers
