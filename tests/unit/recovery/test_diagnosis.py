"""Which old and new addresses `recover` finds in the facts of a cluster."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.model.problem import Refused
from etcd_renumber.recovery import obstacles
from etcd_renumber.recovery.addresses import candidate_addresses
from etcd_renumber.recovery.diagnosis import diagnose
from etcd_renumber.recovery.folders import write_input
from tests.support.cluster_facts import NODES, VIP, file_facts, moved
from tests.support.moved_cluster import WITH_VIP, MovedCluster, recovered

OLD, NEW = NODES["master1"], moved(NODES["master1"])
ONE_MEMBER = ("master1",)
THREE_MEMBERS = ("master1", "master2", "master3")


def diagnosed_moves(cluster: MovedCluster, *names: str) -> dict[str, str]:
    """Return "FORMER... NEW" for each node with a former address, and for the API."""
    diagnosis = cluster.diagnosis(*names)
    moves = {node.host.name: " ".join(map(str, (*node.former, node.address))) for node in diagnosis.nodes if node.stale}
    return moves | ({"api": f"{api.old} {api.new}"} if (api := diagnosis.api_address) else {})


def expected_moves(*names: str) -> dict[str, str]:
    return {name: f"{NODES[name]} {moved(NODES[name])}" for name in names}


def replacing(old: str, new: str, file: str = "", node: str = "") -> object:
    return lambda name, path, text: text.replace(old, new) if file in path and node in name else text


def refusal_codes(cluster: MovedCluster, directory: Path) -> set[str]:
    with pytest.raises(Refused) as refused:
        cluster.change(directory)
    return {problem.code for problem in refused.value.problems if problem.severity == "error"}


def test_every_node_and_the_vip_follow_the_subnet() -> None:
    assert diagnosed_moves(WITH_VIP) == expected_moves(*NODES) | {"api": f"{VIP} {moved(VIP)}"}


def test_a_vip_stays_if_the_members_are_still_in_its_subnet() -> None:
    cluster = replace(WITH_VIP, present={name: f"192.168.100.{100 + n}" for n, name in enumerate(NODES)})
    assert diagnosed_moves(cluster).keys() == NODES.keys()


def test_a_vip_stays_if_only_one_member_has_left() -> None:
    cluster = replace(WITH_VIP, present={name: old for name, old in NODES.items() if name != "master3"})
    assert diagnosed_moves(cluster) == expected_moves("master3")


def test_a_vip_that_one_node_already_has_is_used_for_all() -> None:
    cluster = replace(WITH_VIP, edit=replacing(VIP, "192.168.110.77", node="master1"))
    assert diagnosed_moves(cluster)["api"] == f"{VIP} 192.168.110.77"


def test_the_vip_is_not_proposed_if_a_node_has_that_address() -> None:
    with pytest.raises(Refused) as refused:
        replace(WITH_VIP, present={"worker1": moved(VIP)}).diagnosis()
    assert [problem.code for problem in refused.value.problems] == ["api-address-unknown"]


def test_the_dns_name_of_a_load_balancer_in_the_old_subnet_is_in_the_hint() -> None:
    lines = ("server | /etc/kubernetes/admin.conf | https://lb.local:6443", "server-name | lb.local | 192.168.100.200")
    with pytest.raises(Refused) as refused:
        MovedCluster(ONE_MEMBER, extra_facts={"master1": lines}).diagnosis()
    (problem,) = refused.value.problems
    assert problem.code == "api-address-unknown" and "lb.local" in problem.hint


@pytest.mark.parametrize(("api_address", "moves"), [("192.168.110.200", True), ("192.168.100.200", False)])
def test_an_external_load_balancer_in_the_old_subnet_needs_the_option(api_address: str, moves: bool) -> None:
    cluster = MovedCluster(
        THREE_MEMBERS, edit=replacing(f"https://{OLD}:6443", "https://192.168.100.200:6443", "host.txt")
    )
    with pytest.raises(Refused) as refused:
        cluster.diagnosis()
    assert [problem.code for problem in refused.value.problems] == ["api-address-unknown"]
    addresses = {name: ip_address(moved(NODES[name])) for name in THREE_MEMBERS}
    assert bool(diagnose(cluster.survey(), addresses, ip_address(api_address)).api_address) == moves


def test_a_worker_with_the_members_old_address_is_distinguished_from_it(tmp_path: Path) -> None:
    cluster = MovedCluster(present={"master1": NODES["worker1"], "worker1": OLD, "worker2": NODES["worker2"]})
    assert diagnosed_moves(cluster) == {"master1": f"{OLD} {NODES['worker1']}", "worker1": f"{NODES['worker1']} {OLD}"}
    assert cluster.change(tmp_path).cluster.mapping.members[0].new == ip_address(NODES["worker1"])


def test_a_member_with_another_members_old_address_is_refused(tmp_path: Path) -> None:
    cluster = MovedCluster(THREE_MEMBERS, present={"master2": OLD})
    assert refusal_codes(cluster, tmp_path) == {"reconnect-address-reused"}


def test_edited_manifests_leave_the_old_address_in_other_places() -> None:
    assert diagnosed_moves(MovedCluster(ONE_MEMBER, edit=replacing(OLD, NEW, "manifests"))) == expected_moves("master1")


def test_a_certificate_without_the_new_address_is_found_when_every_file_was_edited() -> None:
    cluster = recovered(ONE_MEMBER, edit=replacing(f", IP Address:{NEW}", "", "host.txt"))
    assert diagnosed_moves(cluster) == expected_moves("master1")


def test_the_member_list_shows_the_old_address_after_kubeadm_init() -> None:
    def edit(node: str, path: str, text: str) -> str:
        return text.replace(f"IP Address:{OLD}, ", "").replace(f"https://{NEW}:2380\n", f"https://{OLD}:2380\n")

    cluster = recovered(
        ONE_MEMBER, edit=lambda node, path, text: edit(node, path, text) if path == "host.txt" else text
    )
    assert diagnosed_moves(cluster) == expected_moves("master1")


def test_a_worker_that_missed_a_recovery_has_the_address_from_before_it() -> None:
    cluster = MovedCluster(
        configured={"master1": NEW},
        present={"master1": "192.168.120.10"},
        edit=replacing(f"https://{NEW}:6443", f"https://{OLD}:6443", node="worker2"),
    )
    assert diagnosed_moves(cluster)["master1"] == f"{NEW} {OLD} 192.168.120.10"


def test_a_second_change_omits_the_unused_address() -> None:
    cluster = MovedCluster(ONE_MEMBER, configured={"master1": NEW}, present={"master1": "192.168.120.10"})
    assert diagnosed_moves(cluster) == {"master1": f"{NEW} 192.168.120.10"}


def test_a_recovered_cluster_has_nothing_to_repair() -> None:
    cluster = recovered(tuple(NODES), vip=moved(VIP))
    assert diagnosed_moves(cluster) == {} and list(obstacles.find_other_faults(cluster.survey())) == []


def test_a_cluster_in_which_a_worker_has_the_members_former_address_is_healthy() -> None:
    addresses = {"master1": NEW, "worker1": OLD}
    extra_facts = {"master1": tuple(file_facts("nginx", "/etc/nginx/nginx.conf", f"server {OLD}:30080;").splitlines())}
    cluster = MovedCluster(
        ("master1", "worker1"), present=addresses, configured=addresses, is_up=True, extra_facts=extra_facts
    )
    assert diagnosed_moves(cluster) == {}


def test_public_addresses_that_are_on_no_interface_are_not_former_ones() -> None:
    def edit(node: str, path: str, text: str) -> str:
        text = text.replace("IP Address:127.0.0.1", "IP Address:127.0.0.1, IP Address:203.0.113.7")
        text = text.replace(f"kubelet.conf\thttps://{NEW}", "kubelet.conf\thttps://203.0.113.7")
        return text.replace(f"{moved(NODES['worker1'])} worker1", "203.0.113.8 worker1")

    assert diagnosed_moves(recovered(edit=edit)) == {}


def test_a_tunnel_shows_the_old_address_of_a_worker_without_node_ip() -> None:
    cluster = recovered(
        extra_facts={"master1": (f"tunnel | worker1 | {NODES['worker1']}",), "worker1": ("configured-node-ip | ",)}
    )
    assert diagnosed_moves(cluster) == expected_moves("worker1")


def test_the_address_added_by_reconnect_is_not_treated_as_the_hosts_own() -> None:
    lines = (f"address | {OLD}/32 | lo | stays", "reconnect | on", f"reconnect-address | {OLD}")
    assert diagnosed_moves(MovedCluster(ONE_MEMBER, extra_facts={"master1": lines}, is_up=True)) == expected_moves(
        "master1"
    )


@pytest.mark.parametrize(
    ("lines", "count"),
    [
        (("address | 172.17.0.1/16 | docker0 | stays", "address | fd00::1/64 | eth0 | stays"), 1),
        (("address | 10.0.0.5/24 | eth1 | stays",), 2),
        (("address | 10.0.0.5/24 | eth1 | stays", f"address | {OLD}/24 | eth2 | stays"), 1),
        ((f"address | {OLD}/32 | lo | stays", "reconnect | on"), 2),
    ],
)
def test_several_candidate_addresses_require_a_choice(lines: tuple[str, ...], count: int) -> None:
    survey = MovedCluster(ONE_MEMBER, extra_facts={"master1": lines}).survey()
    assert len(candidate_addresses(survey, survey.hosts[0])) == count


@pytest.mark.parametrize(("lost_members", "codes"), [([], ["no-majority"]), (["master2", "master3"], [])])
def test_one_of_three_members_is_not_a_quorum(lost_members: list[str], codes: list[str]) -> None:
    cluster = MovedCluster(THREE_MEMBERS)
    problems = obstacles.find_recovery_obstacles(cluster.survey("master1"), cluster.diagnosis("master1"), lost_members)
    assert [problem.code for problem in problems] == codes


@pytest.mark.parametrize(("file", "is_needed"), [("kubelet.conf", True), ("admin.conf", True), ("other.conf", False)])
def test_a_name_that_cloud_init_has_deleted_is_reported(file: str, is_needed: bool) -> None:
    server = f"server | /etc/kubernetes/{file} | https://cluster-endpoint:6443"
    lines = (server, "server-name | cluster-endpoint | ", "cloud-init | hosts | /etc/hosts")
    cluster = MovedCluster(ONE_MEMBER, extra_facts={"master1": lines})
    problems = list(obstacles.find_recovery_obstacles(cluster.survey(), cluster.diagnosis(), []))
    assert [problem.code for problem in problems] == ["api-name-unresolved"] * is_needed
    line = f"{cluster.diagnosis().nodes[0].address} cluster-endpoint"
    assert all(line in problem.hint and "/etc/cloud/templates" in problem.hint for problem in problems)


@pytest.mark.parametrize(("host", "severity"), [("master1", "error"), ("worker1", "warning")])
def test_only_the_control_plane_must_resolve_the_name_before_the_repair(host: str, severity: str) -> None:
    lines = ("server | /etc/kubernetes/kubelet.conf | https://api:6443", "server-name | api | ")
    cluster = MovedCluster((*ONE_MEMBER, "worker1"), extra_facts={host: lines})
    problems = obstacles.find_recovery_obstacles(cluster.survey(), cluster.diagnosis(), [])
    assert [(problem.code, problem.severity) for problem in problems] == [("api-name-unresolved", severity)]


@pytest.mark.parametrize(("hosts_line", "codes"), [("", ["api-name-has-old-address"]), (f"{OLD} lb.local", [])])
def test_a_name_with_the_old_address_must_be_in_the_hosts_file(hosts_line: str, codes: list[str]) -> None:
    lines = ("server | /etc/kubernetes/admin.conf | https://lb.local:6443", f"server-name | lb.local | {OLD}")
    cluster = MovedCluster(
        ONE_MEMBER, extra_facts={"master1": (*lines, f"line | /etc/hosts | {hosts_line or '::1 localhost'}")}
    )
    assert [p.code for p in obstacles.find_recovery_obstacles(cluster.survey(), cluster.diagnosis(), [])] == codes


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("node-port-address | 192.168.100.0/24", "node-ports-in-old-subnet"),
        ("reconnect | on", "reconnect-is-on"),
        ("leases-read | 2030-01-02T03:05:05Z", "node-not-ready"),
    ],
)
def test_a_cluster_without_old_addresses_can_have_other_faults(line: str, code: str) -> None:
    survey = recovered(extra_facts={"master1": (line,)}).survey()
    assert [problem.code for problem in obstacles.find_other_faults(survey)] == [code]


@pytest.mark.parametrize(
    ("old", "new", "code"),
    [
        ("objects: kubeadm", "", "recovery-needs-key"),
        ("hosts_file: true", "hosts_file: true\nhost_network: auto", "key-of-other-method"),
        (f"new: {NEW}", f"new: {NEW}, earlier: [{NEW}]", "earlier-address-invalid"),
        (f"new: {NEW}", "new: 192.168.110.99", "host-address-mismatch"),
    ],
)
def test_an_edited_mapping_is_checked(tmp_path: Path, old: str, new: str, code: str) -> None:
    mapping = write_input(tmp_path, MovedCluster().diagnosis()) / "mapping.yaml"
    mapping.write_text(mapping.read_text().replace(old, new))
    with pytest.raises(Refused) as refused:
        load_validated_change(mapping, None)
    assert [problem.code for problem in refused.value.problems if problem.severity == "error"] == [code]


def test_only_a_recovery_accepts_earlier_addresses(tmp_path: Path) -> None:
    mapping = write_input(tmp_path, MovedCluster(ONE_MEMBER).diagnosis()) / "mapping.yaml"
    mapping.write_text(mapping.read_text().replace(f"new: {NEW}", f"new: {NEW}, earlier: [192.168.90.10]"))
    with pytest.raises(Refused) as refused:
        load_validated_change(mapping, "bridge")
    assert "key-of-other-method" in {problem.code for problem in refused.value.problems}


FLANNEL = "kube-flannel/kube-flannel-ds"


@pytest.mark.parametrize("node", ["master1", "worker1"])
@pytest.mark.parametrize(
    ("address", "setting"),
    [
        ("203.0.113.7", ""),
        ("203.0.113.7", f"argument | {FLANNEL} | --public-ip=$(PUBLIC_IP)"),
        ("192.168.7.7", f"argument | {FLANNEL} | -public-ip"),
        ("10.7.7.7", f"variable | {FLANNEL} | FLANNELD_PUBLIC_IP | ..."),
    ],
)
def test_a_tunnel_through_a_nat_has_no_former_address(node: str, address: str, setting: str) -> None:
    lines = (f"tunnel | {node} | {address}", f"daemonset | {FLANNEL} | app=flannel", setting)
    assert diagnosed_moves(recovered(extra_facts={"master1": lines})) == {}


def test_the_tunnel_of_a_node_with_a_public_address_can_have_a_former_one() -> None:
    addresses = {"master1": NEW, "worker1": "198.51.100.8"}
    lines = {"master1": ("tunnel | worker1 | 203.0.113.8",)}
    cluster = MovedCluster(tuple(addresses), addresses, addresses, lines, is_up=True)
    assert diagnosed_moves(cluster) == {"worker1": "203.0.113.8 198.51.100.8"}
