"""The configuration of kubeadm, HAProxy and /etc/hosts that is generated for a lab cluster."""

import os
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import pytest
import yaml

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.kubeadm import configs, endpoint, external, files, lab, netplan, requirements
from etcd_renumber.rehearsal.kubeadm import spec as specs
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec, moving_masters

CURRENT, OLDEST = ClusterSpec(), ClusterSpec(version="1.24.3")


def documents(text: str) -> dict[str, Any]:
    return {d["kind"]: d for d in yaml.safe_load_all(text)}


@pytest.mark.parametrize(
    "spec, version, flags",
    [
        (CURRENT, "kubeadm.k8s.io/v1beta4", [{"name": "node-ip", "value": "192.168.100.10"}]),
        (OLDEST, "kubeadm.k8s.io/v1beta3", {"node-ip": "192.168.100.10"}),
    ],
    ids=["a list in the current version", "a map in 1.24"],
)
def test_flags_have_the_format_that_the_version_requires(spec: ClusterSpec, version: str, flags: object) -> None:
    config = documents(configs.init(spec, "3.7.3-0"))
    assert config["InitConfiguration"]["apiVersion"] == config["ClusterConfiguration"]["apiVersion"] == version
    assert config["InitConfiguration"]["nodeRegistration"]["kubeletExtraArgs"] == flags
    assert ("failCgroupV1" in config["KubeletConfiguration"]) == (spec is CURRENT)


@pytest.mark.parametrize(
    "kind, expected, address",
    [
        ("lb", "api.cluster.test:6443", "192.168.100.254"),
        ("dns", "master1.cluster.test:6443", "192.168.100.10"),
        ("none", "", ""),
    ],
)
def test_the_endpoint_name_is_configured_on_every_node(kind: Any, expected: str, address: str) -> None:
    spec = replace(CURRENT, endpoint=kind)
    config = documents(configs.init(spec, "3.7.3-0"))["ClusterConfiguration"]
    assert config.get("controlPlaneEndpoint", "") == expected
    hosts_file = files.hosts(spec.host_names())
    assert f"{address} {expected.partition(':')[0]}\n" in hosts_file if address else "cluster.test" not in hosts_file
    assert "192.168.100.12 master3\n" in hosts_file


def test_kubelet_gets_no_node_ip_unless_it_is_requested() -> None:
    spec = replace(CURRENT, node_ip=False)
    assert "node-ip" not in configs.init(spec, "3.7.3-0") + configs.join(spec, spec.nodes[1])


def test_a_users_flags_reach_only_their_component() -> None:
    spec = replace(CURRENT, arguments={"etcd": {"quota-backend-bytes": "1"}, "kubelet": {"v": "4"}})
    config = documents(configs.init(spec, "3.7.3-0"))
    assert config["ClusterConfiguration"]["etcd"]["local"]["extraArgs"] == [
        {"name": "quota-backend-bytes", "value": "1"}
    ]
    assert {"name": "v", "value": "4"} in config["InitConfiguration"]["nodeRegistration"]["kubeletExtraArgs"]
    assert "apiServer" not in config["ClusterConfiguration"]


def test_the_balancer_has_both_addresses_of_every_host_and_its_own_in_each_network() -> None:
    text = endpoint.external_haproxy(replace(CURRENT, joining=moving_masters(4, 4)))
    assert text.count(" check\n") == 8
    for line in (
        "bind 192.168.100.254:6443",
        "bind 192.168.110.254:6443",
        "server master4-new 192.168.110.13:6443 check",
    ):
        assert line in text
    assert "inter 500ms fall 2 rise 1" in text


def test_the_load_balancer_address_is_unique() -> None:
    last = NodeSpec("a", ip_address("192.0.2.254"), ip_address("198.51.100.1"))
    assert ClusterSpec(nodes=(last,)).balancer == ["192.0.2.253/24", "198.51.100.254/24"]


def test_a_cluster_spec_survives_a_file_round_trip() -> None:
    spec = ClusterSpec(
        "1.24.3", moving_masters(1, 1), moving_masters(2, 2), "none", node_ip=False, arguments={"etcd": {"name": "x"}}
    )
    for variant in (spec, replace(spec, etcd_hosts=specs.etcd_hosts(), etcd_service=True, docker=True)):
        assert specs.from_json(specs.to_json(variant)) == variant


def test_the_gateway_and_the_vip_avoid_the_addresses_of_nodes() -> None:
    nodes = tuple(NodeSpec(f"n{n}", ip_address(f"192.0.2.{n}"), ip_address(f"198.51.100.{n + 1}")) for n in range(1, 5))
    spec = ClusterSpec(nodes=nodes, endpoint="vip")
    assert spec.gateways == ["192.0.2.5/24", "198.51.100.1/24"]
    assert spec.control_plane_endpoint == "192.0.2.6:8443"


def test_the_default_route_follows_the_first_address() -> None:
    both = ["192.168.100.10/24", "192.168.110.10/24"]
    assert netplan.default_gateway(both, CURRENT.gateways) == "192.168.100.1"
    assert netplan.default_gateway(both[1:], CURRENT.gateways) == "192.168.110.1"
    assert netplan.default_gateway([], CURRENT.gateways) == ""
    assert netplan.addresses(netplan.render(both, "192.168.100.1")) == both


def test_kubeadm_treats_an_etcd_service_on_its_own_nodes_as_external() -> None:
    spec = replace(CURRENT, etcd_service=True)
    etcd = documents(configs.init(spec, "3.7.3-0"))["ClusterConfiguration"]["etcd"]
    assert etcd["external"]["endpoints"] == [f"https://192.168.100.{n}:2379" for n in (10, 11, 12)]
    assert (
        "ETCD_LISTEN_PEER_URLS=https://192.168.100.11:2380\n" in external.service_files(spec, spec.nodes[1])["etcd.env"]
    )


def test_the_labs_cgroups_go_below_our_own_with_v1_and_below_the_root_with_v2(tmp_path: Path) -> None:
    for directory in ("cpu,cpuacct", "memory/session", "systemd", "unified"):
        (tmp_path / directory).mkdir(parents=True)
    membership = tmp_path / "membership"
    membership.write_text("4:rdma:/\n3:cpu,cpuacct:/\n2:memory:/session\n1:name=systemd:/hidden\n0::/\n")
    parents = [str(path.relative_to(tmp_path)) for path in lab.cgroup_parents(tmp_path, membership)]
    assert parents == ["cpu,cpuacct", "memory/session", "systemd", "unified"]
    (tmp_path / "cgroup.controllers").touch()
    assert lab.cgroup_parents(tmp_path, membership) == [tmp_path]


def test_a_non_root_user_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(Refused, match=r"root.* 1000"):
        requirements.check()
