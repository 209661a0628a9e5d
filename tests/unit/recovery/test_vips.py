"""VIPs that a recovery does not move by itself."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.recovery import obstacles
from tests.support.cluster_facts import KEEPALIVED, VIP, file_facts
from tests.support.moved_cluster import WITH_VIP, MovedCluster


@pytest.mark.parametrize(
    ("vip", "codes"), [("192.168.100.80", ["vip-left-behind"]), ("192.168.110.80", []), ("203.0.113.7", [])]
)
def test_another_vip_in_the_old_network_is_reported(
    monkeypatch: pytest.MonkeyPatch, vip: str, codes: list[str]
) -> None:
    monkeypatch.setattr(obstacles, "find_hosts_at", lambda *arguments, **options: [])
    cluster = replace(WITH_VIP, extra_facts={"master2": (f"virtual | {vip} | {KEEPALIVED}",)})
    problems = obstacles.find_recovery_obstacles(cluster.survey(), cluster.diagnosis(), ())
    assert [problem.code for problem in problems] == codes


@pytest.mark.parametrize(("prefix", "program"), [(32, "keepalived"), (24, "keepalived"), (32, "")])
def test_an_old_vip_that_a_node_still_holds_is_not_its_subnet(prefix: int, program: str) -> None:
    lines = (f"address | {VIP}/{prefix} | eth0 | stays", f"program | {program} | container" if program else "")
    cluster = replace(
        WITH_VIP,
        extra_facts={"master2": lines},
        edit=lambda node, path, text: text.replace("file\tkeepalived", "ignored"),
    )
    with pytest.raises(Refused) as refused:
        cluster.diagnosis()
    (problem,) = refused.value.problems
    assert problem.code == "api-address-unknown" and program in problem.hint


def test_the_address_of_lvscare_stays_even_near_the_old_network() -> None:
    lines = (
        file_facts("lvscare", "/etc/kubernetes/manifests/a.yaml", "- 192.168.97.2:6443", "- 192.168.100.10:6443"),
        "server | /etc/kubernetes/kubelet.conf | https://192.168.97.2:6443",
    )
    assert MovedCluster(extra_facts={"worker1": lines}).diagnosis().api_address is None
