"""The test of the tunnel's UDP port, between two network namespaces. The tests set up the devices as flannel does."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from harness.paths import TEMPLATES
from tests.support import lib_call

NODES = """
mount -t tmpfs tmpfs /run
ip netns add master2
ip link add eth0 type veth peer name eth0 netns master2
on_peer() { ip netns exec master2 "$@"; }
set_up() {
  local on=$1 own=$2 other=$3
  $on ip link set eth0 up
  $on ip address add 192.168.100.$own/24 dev eth0
  $on ip address add 192.168.110.$own/24 dev eth0
  $on ip link add flannel.1 up address 66:00:00:00:0a:$own type vxlan id 1 local 192.168.100.$own dstport 8472 nolearning
  $on ip address add 10.244.$own.0/32 dev flannel.1
  $on ip route add 10.244.$other.0/24 via 10.244.$other.0 dev flannel.1 onlink
  $on ip neigh add 10.244.$other.0 lladdr 66:00:00:00:0a:$other dev flannel.1
  $on bridge fdb add 66:00:00:00:0a:$other dev flannel.1 dst 192.168.100.$other
}
set_up command 10 11
set_up on_peer 11 10
allow_only() {
  on_peer nft "table ip f { chain i { type filter hook input priority 0; policy drop; ip saddr $1 udp dport 8472 accept; }; }"
}
state() { ip -4 neigh show dev flannel.1; on_peer ip -4 neigh show dev flannel.1; on_peer bridge fdb show dev flannel.1; }
sleep() { command sleep 0.03; }
"""
CHECK = 'before=$(state); require_tunnels_to_new_addresses; test "$before" = "$(state)"'
# A run was killed after the answer had arrived.
EARLIER_ANSWER = "ip neigh add 192.168.110.11 dev flannel.1 lladdr 66:00:00:00:0a:11 nud reachable"


@pytest.mark.parametrize(
    ("setting", "status", "output"),
    [
        ("allow_only 192.168.0.0/16; on_peer sysctl -w net.ipv4.conf.all.rp_filter=1", 0, "ok: "),
        (f"allow_only 192.168.100.0/24; {EARLIER_ANSWER}", 3, "(ID tunnel:master2)"),
        ("allow_only 192.168.100.0/24; allowed_references=(tunnel:master2)", 0, "[tunnel:master2]"),
        ("allow_only 192.168.100.0/24; left_out_hosts=(master2)", 0, ""),
        ("on_peer sysctl -w net.ipv4.conf.all.arp_ignore=1", 0, "[not-checked]"),
    ],
    ids=["open", "blocked", "allowed", "left out", "no answer at all"],
)
def test_a_port_that_is_open_only_for_the_old_subnet_blocks(
    tmp_path: Path, setting: str, status: int, output: str
) -> None:
    (tmp_path / "state").mkdir()
    code = f"{NODES}{setting}\n{CHECK}"
    script = lib_call.SCRIPT.format(folder=TEMPLATES, root=tmp_path, new="192.168.110.10", verb="apply", code=code)
    command = ["unshare", "--map-root-user", "--net", "--mount", "bash", "-c", script]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == status, result.stderr
    assert output in result.stdout + result.stderr
