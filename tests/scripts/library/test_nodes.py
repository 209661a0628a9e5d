"""The library functions behind a move of the whole cluster that need no host."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.support.lib_call import call

CLUSTER = """
whole_cluster
cluster_worker worker1 192.168.100.1/24 192.168.110.1/24 eth0 eth0 - -
api_address 192.168.100.5 192.168.110.5
"""
NODES = {
    "kind": "NodeList",
    "metadata": {"resourceVersion": "7"},
    "items": [
        {
            "metadata": {
                "name": "master1",
                "annotations": {"example.com/note": 'a "quoted": {\n text', "example.com/empty": ""},
                "managedFields": [{"fieldsV1": {'k:{"type":"Ready"}': {}}}],
            },
            "status": {
                "conditions": [{"type": "DiskPressure", "status": "False"}, {"type": "Ready", "status": "True"}],
                "addresses": [
                    {"type": "InternalIP", "address": "192.0.2.1"},
                    {"type": "InternalIP", "address": "fd00::1"},
                    {"type": "Hostname", "address": "master1"},
                ],
            },
        },
        {"metadata": {"name": "worker1"}, "status": {}},
    ],
}


def output_of(tmp_path: Path, code: str) -> list[str]:
    result = call(tmp_path, CLUSTER + code)
    assert result.returncode == 0, result.stderr
    return result.stdout.splitlines()


def test_json_table_has_one_line_per_object_and_one_word_per_field(tmp_path: Path) -> None:
    (tmp_path / "nodes.json").write_text(json.dumps(NODES, indent=2))
    fields = "metadata.name status.conditions.Ready.status status.addresses.InternalIP.address"
    annotations = "metadata.annotations.example.com/empty metadata.annotations.example.com/note"
    first, second = output_of(tmp_path, f"json_table {fields} {annotations} <{tmp_path}/nodes.json")
    assert first.split()[:4] == ["master1", "True", "192.0.2.1,fd00::1", "-"]
    assert len(first.split()) == 5
    assert second == "worker1 - - - -"


def test_a_truncated_response_is_not_a_list(tmp_path: Path) -> None:
    (tmp_path / "nodes.json").write_text(json.dumps(NODES, indent=2)[:-60])
    code = f"cut_off() {{ cat {tmp_path}/nodes.json; }}\napi_table cut_off /api/v1/nodes metadata.name || echo failed"
    assert output_of(tmp_path, code) == ["failed"]


def test_an_old_address_that_stays_does_not_depart(tmp_path: Path) -> None:
    departing = output_of(tmp_path, "old_address_stays master2\ndeparting_addresses")
    assert departing == ["192.168.100.10", "192.168.100.1", "192.168.100.5"]


def test_a_lost_worker_can_be_left_out(tmp_path: Path) -> None:
    code = 'active_members=()\nset_active_members worker1\nis_left_out worker1\necho "${active_members[*]}"'
    assert output_of(tmp_path, code) == ["master1 master2 master3"]


def test_a_blocking_reference_stops_the_phase_until_it_is_allowed_once(tmp_path: Path) -> None:
    check = CLUSTER + 'in_test() { blocking_reference test:1 "uses $1"; }\n{}\nrequire_no_blocking_reference in_test'
    options = ("", "allowed_references=(test:2)", "allowed_references=(test:1)", "")
    runs = [call(tmp_path, check.replace("\n{}\n", f"\n{option}\n")) for option in options]
    assert [result.returncode for result in runs] == [3, 3, 0, 0]
    assert "[blocking-reference]" in runs[0].stderr


def test_only_a_fault_that_preflight_did_not_find_is_an_error(tmp_path: Path) -> None:
    old_fault = "node_faults() { echo 'tunnel:a no answer'; }\nsleep() { :; }\n"
    both_faults = "node_faults() { echo 'tunnel:a no answer'; echo 'tunnel:b no answer'; }\nsleep() { :; }\n"
    check = "has_no_new_fault node && echo works || echo $problem_code"
    assert output_of(tmp_path, f"{old_fault}save_baseline node\n{check}")[-1] == "works"
    # This run comes after another phase, so it must not replace the baseline.
    assert output_of(tmp_path, f"{both_faults}save_baseline node\n{check}")[-1] == "node-not-working"


def test_a_momentary_fault_beside_a_lasting_one_is_not_in_the_baseline(tmp_path: Path) -> None:
    code = """second=''
sleep() { second='node-not-ready for a moment'; }
node_faults() { echo 'tunnel:a no answer'; echo "$second"; }
save_baseline node"""
    output_of(tmp_path, code)
    assert (tmp_path / "state/node-faults").read_text() == "tunnel:a no answer\n"


def test_a_worker_that_stays_skips_the_steps_for_a_new_address(tmp_path: Path) -> None:
    """All workers share one runbook. Without an API here, any of these steps would fail."""
    steps = """
OLD=192.168.100.2 NEW=192.168.100.2
require_place_for_node_ip_flag $OLD
flannel_switch $OLD $NEW
calico_switch $OLD $NEW
restart_network_plugin
refresh_node_address $OLD
wait_for_network_plugin $OLD
require_no_listener_on_departing $OLD
echo "$commands_run commands"
"""
    assert output_of(tmp_path, steps) == ["0 commands"]


@pytest.mark.parametrize(
    ("address", "left_out", "expected"),
    [
        ("192.168.110.1", "", "switched"),
        ("192.168.100.1", "", "node-address"),
        ("192.168.100.1", "worker1", "switched"),
    ],
)
def test_the_last_step_finds_a_node_on_its_old_address(
    tmp_path: Path, address: str, left_out: str, expected: str
) -> None:
    code = f"""
left_out_hosts=({left_out})
api_table() {{ printf '%s\\n' 'master3 192.168.100.12' 'worker1 fd00::1,{address}'; }}
no_node_reports_an_old_address && echo switched || echo "$problem_code"
"""
    assert output_of(tmp_path, code) == [expected]


def test_preflight_names_the_services_whose_pods_are_all_on_one_node(tmp_path: Path) -> None:
    slices = "'kube-system kube-dns a,a' 'shop web a' 'shop web b' 'shop cart a,b' 'default kubernetes -'"
    (warning,) = output_of(tmp_path, f"api_table() {{ printf '%s\\n' {slices}; }}\nwarn_about_services_on_one_node")
    assert warning.endswith(": kube-system/kube-dns [service-on-one-node]")


@pytest.mark.parametrize(
    ("after", "expected"),
    [
        ("uid1 shop web Running - True", "ready"),
        ("uid1 shop web Running - False", "pod-not-ready"),
        ("uid2 shop never-ready Running - False", "ready"),
        ("uid1 shop web Running 2030-01-02T03:04:05Z False", "ready"),
        ("uid1 shop job Succeeded - False", "ready"),
    ],
)
def test_switch_waits_only_for_the_pods_that_its_restart_made_unready(
    tmp_path: Path, after: str, expected: str
) -> None:
    code = f"""
own_pods() {{ printf '%s\\n' 'uid1 True' 'uid2 False'; }}
note_ready_pods
own_pods() {{ echo '{after}'; }}
pods_are_ready_again && echo ready || echo $problem_code
"""
    assert output_of(tmp_path, code) == [expected]


@pytest.mark.parametrize(
    ("destination", "left_out", "expected"),
    [
        ("192.168.110.1", "", "switched"),
        ("192.168.100.1", "", "tunnel-not-switched"),
        ("192.168.100.1", "worker1", "switched"),
    ],
)
def test_a_tunnel_must_lead_to_the_new_address(tmp_path: Path, destination: str, left_out: str, expected: str) -> None:
    """The second entry of the forwarding table is that of a device which no longer exists."""
    code = f"""
left_out_hosts=({left_out})
has_address() {{ false; }}
ip() {{ echo '10.244.1.0 dev flannel.1 lladdr 5e:00:00:00:00:01 PERMANENT'; }}
bridge() {{
  echo '5e:00:00:00:00:01 dev flannel.1 dst {destination} self permanent'
  echo '5e:00:00:00:00:02 dev flannel.1 dst 192.168.100.11 self permanent'
}}
flannel_tunnels_have_switched new && echo switched || echo $problem_code
"""
    assert output_of(tmp_path, code) == [expected]


@pytest.mark.parametrize("addresses", [["192.168.100.10", "fd00::10"], ["fd00::10", "192.168.100.10"]])
def test_a_dual_stack_pod_is_stale_by_either_address(tmp_path: Path, addresses: list[str]) -> None:
    status = {"phase": "Running", "podIP": addresses[0], "podIPs": [{"ip": address} for address in addresses]}
    pods = json.dumps({"items": [{"metadata": {"namespace": "a", "name": "b"}, "status": status}]}, indent=2)
    code = f"node_name() {{ :; }}; node_api() {{ echo '{pods}'; }}; pods_that_report $OLD; pods_that_report $NEW"
    assert output_of(tmp_path, code) == ["a/b 192.168.100.10"]
