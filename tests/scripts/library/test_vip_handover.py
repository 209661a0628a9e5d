"""The commands with which a node hands over its VIPs. tests/e2e/test_kube_vip.py measures their effect."""

from __future__ import annotations

import subprocess
from pathlib import Path

from etcd_renumber.model.command_pattern import matches
from etcd_renumber.phases.endpoint import HAND_OVER_VIPS
from tests.support.addon_phases import commands_of
from tests.support.lib_call import call

OLD, NEW = "192.168.100.5", "192.168.110.5"
FAKES = f"""whole_cluster; api_address {OLD} {NEW}
ip() {{ :; }}; ss() {{ :; }}; kill() {{ :; }}; systemctl() {{ :; }}; sleep() {{ :; }}
kube_vip_candidates() {{ echo 11 {OLD}; echo 12 {NEW}; }}
address_lines() {{ echo "2: eth0 inet $1/32"; }}
answers_on_link() {{ :; }}; is_running() {{ :; }}
"""


def test_both_vips_are_served_until_they_have_a_successor(tmp_path: Path) -> None:
    commands = commands_of(call(tmp_path, FAKES + "kube_vip_hand_over"))
    assert [command for command in commands if not command.startswith("ss ")] == [
        "systemctl stop kubelet",
        *(f"ip address replace {vip} dev lo valid_lft 20 preferred_lft 0" for vip in (OLD, NEW)),
        "kill -TERM 11",
        "kill -TERM 12",
        *(f"ip address del {vip}/32 dev lo" for vip in (OLD, NEW)),
        "systemctl start kubelet",
    ]
    for command in commands:
        if command.startswith(("ip ", "ss ")):
            assert any(matches(declared, {}, command) for declared in HAND_OVER_VIPS), command


def test_a_follower_and_a_vip_on_lo_are_left_alone(tmp_path: Path) -> None:
    addresses = f'address_lines() {{ [[ $1 == {OLD} ]] || echo "1: lo inet $1/32"; }}\n'
    result = call(tmp_path, FAKES + addresses + "kube_vip_hand_over")
    assert (result.returncode, commands_of(result)) == (0, [])


def test_kubelet_starts_again_if_no_node_takes_over(tmp_path: Path) -> None:
    silence = "now=0; uptime_seconds() { echo $now; }; answers_on_link() { now=$((now + 5)); false; }\n"
    result = call(tmp_path, FAKES + silence + "kube_vip_hand_over")
    assert (result.returncode, commands_of(result)[-1]) == (0, "systemctl start kubelet")
    assert "[vip-not-taken-over]" in result.stdout


def test_the_next_run_finishes_a_handover_that_was_killed(tmp_path: Path) -> None:
    call(tmp_path, FAKES + "answers_on_link() { builtin kill -KILL $$; }; kube_vip_hand_over")
    first, second = (commands_of(call(tmp_path, FAKES + "finish_interrupted_handover")) for _ in range(2))
    assert {f"ip address del {NEW}/32 dev lo", "systemctl start kubelet"} < set(first)
    assert second == []


def test_a_stage_is_reached_only_with_exactly_its_pods(tmp_path: Path) -> None:
    code = "for stage in reviewed opened closed; do if kube_vip_is_at $stage; then echo $stage; fi; done"
    assert call(tmp_path, FAKES + code, verb="plan").stdout == "opened\n"


def test_the_vips_are_read_from_the_running_process(tmp_path: Path) -> None:
    variables = {"address": f"{OLD},{NEW}", "vip_address": "*", "bgp_peeraddress": "192.168.100.1"}
    with subprocess.Popen(["/bin/cat"], stdin=subprocess.PIPE, env=variables) as process:
        code = f"processes_of() {{ echo 0 {process.pid}; }}; resolve() {{ echo $1; }}; kube_vip_candidates"
        result = call(tmp_path, code, verb="plan")
    assert (result.stdout.split()[1::2], result.stderr) == ([OLD, NEW], "")
