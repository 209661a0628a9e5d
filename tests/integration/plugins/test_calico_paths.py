"""Calico's temporary routes, on the real kernel in an empty network namespace. The tests take the place of Calico."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from etcd_renumber.planning.command_values import is_allowed
from tests.support.addon_phases import FakeCluster, commands_of, plan_with
from tests.support.cluster_moves import CALICO
from tests.support.lib_call import call_in_empty_network, shown

NODE = """
ip link set lo up
ip link add eth0 up type veth peer name wire
ip link set wire up
ip address add $OLD/24 dev eth0
ip address add $NEW/24 dev eth0
ip route add 10.0.0.0/8 via 192.168.100.1 proto 12
ip route add 10.244.1.0/26 via 192.168.100.11 proto 12
ip link add vxlan.calico up type vxlan id 4096 local $OLD dev eth0 dstport 4789
show_gateway() { echo "= $(ip -o route get 10.244.1.5 | cut -d ' ' -f 3)"; }
show_check() { calico_paths_have_switched new && echo '= ok' || echo "= $problem_code"; }
"""
TUNNEL = """
ip route replace 10.244.1.0/26 via 10.244.1.0 dev vxlan.calico onlink
ip neigh add 10.244.1.0 lladdr 66:00:00:00:00:01 dev vxlan.calico
bridge fdb add 66:00:00:00:00:01 dev vxlan.calico dst 192.168.100.11
"""


def on_node(root: Path, code: str) -> subprocess.CompletedProcess[str]:
    return call_in_empty_network(root, NODE + code)


def test_a_copy_carries_the_packets_only_until_calico_has_a_route_again(tmp_path: Path) -> None:
    code = """calico_keep_paths $OLD; show_check
    ip route delete 10.244.1.0/26; calico_keep_paths $OLD; show_gateway; show_check
    ip route add 10.244.1.0/26 via 192.168.110.11 proto 12; show_gateway; show_check"""
    expected = ["tunnel-not-switched", "192.168.100.11", "calico-route-missing", "192.168.110.11", "ok"]
    assert shown(on_node(tmp_path, code)) == expected


@pytest.mark.parametrize("state", ["", "ip route delete 10.244.1.0/26", TUNNEL], ids=["stale", "missing", "tunnel"])
def test_a_node_that_is_left_out_does_not_block(tmp_path: Path, state: str) -> None:
    code = f"calico_keep_paths $OLD\n{state}\nshow_check; left_out_hosts=(master2); show_check"
    blocked, passed = shown(on_node(tmp_path, code))
    assert blocked != "ok" and passed == "ok"


def test_a_tunnel_that_does_not_answer_is_a_fault(tmp_path: Path) -> None:
    code = TUNNEL + """answers() { false; }; echo "= $(calico_faults | cut -d ' ' -f 1)" """
    assert shown(on_node(tmp_path, code)) == ["path:master2"]


def test_every_command_is_declared_runs_once_and_is_reversed(tmp_path: Path) -> None:
    code = """before=$(ip rule; ip -4 route show table all)
    calico_keep_paths $OLD; calico_keep_paths $OLD
    echo "= $(vxlan_devices_without_source calico)"
    calico_release_paths $NEW; calico_release_paths $NEW
    echo "= $(vxlan_devices_on calico $NEW)"
    test "$before" = "$(ip rule; ip -4 route show table all)"
    """
    result = on_node(tmp_path, TUNNEL + code)
    assert shown(result) == ["vxlan.calico"] * 2
    change = plan_with(tmp_path / "plan", CALICO)
    phases = ["keep-pod-paths"] * 4 + ["release-pod-paths"] * 4
    for phase, line in zip(phases, commands_of(result), strict=True):
        assert is_allowed(change, change.cluster.mapping.members[0], "apply", phase, line, completed=True), line


def test_the_device_keeps_its_source_if_the_kernel_would_choose_an_unknown_one(tmp_path: Path) -> None:
    code = """ip address add 192.168.100.99/24 dev eth0
    ip route add 192.168.100.11 dev eth0 src 192.168.100.99
    calico_keep_paths $OLD
    echo "= $(vxlan_devices_on calico $OLD)"
    """
    result = on_node(tmp_path, code)
    assert shown(result) == ["vxlan.calico"] and "[calico-device-recreated]" in result.stdout


def test_both_phases_and_their_undos_continue_after_a_kill_at_every_command(tmp_path: Path) -> None:
    change = plan_with(tmp_path / "plan", CALICO)
    code = """
    completed_before=' test-paths '
    require_completed_if_planned() { :; }
    wait_for_working_node() { :; }
    journal_command() { kill -KILL $BASHPID; }
    with_kills() { for _ in 1 2 3 4; do ("$1") || true; done; "$1"; }
    state() { ip rule; ip -4 route show table all; vxlan_devices_on calico $OLD; }
    before=$(state)
    with_kills keep_pod_paths
    ip route replace 10.244.1.0/26 via 192.168.110.11 proto 12
    with_kills release_pod_paths
    with_kills undo_release_pod_paths
    ip route delete 10.244.1.0/26; show_gateway
    ip route add 10.244.1.0/26 via 192.168.100.11 proto 12
    with_kills undo_keep_pod_paths
    test "$before" = "$(state)"
    """
    result = on_node(tmp_path, FakeCluster(tmp_path, change, {}).functions + code)
    assert shown(result) == ["192.168.110.11"]
    phases = ["release-pod-paths"] * 4 + ["keep-pod-paths"] * 4
    for phase, line in zip(phases, commands_of(result)[8:], strict=True):
        assert is_allowed(change, change.cluster.mapping.members[0], "undo", phase, line, completed=True), line
