"""A query that has failed never counts as a check that has passed."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest

from tests.support.bash_tree import BASH, calls
from tests.support.lib_call import call

# A host on which every query succeeds with an empty result, and every wait ends after two attempts.
HOST = r"""whole_cluster
api_server 6443 ca.crt
etcd_ports 2379 2380
clock=0
sleep() { clock=$((clock + 1000)); }
uptime_seconds() { echo $clock; }
ip() { :; }
bridge() { :; }
nft() { :; }
iptables() { return 1; }
ss() { :; }
pgrep() { return 1; }
systemctl() { :; }
getent() { echo 192.168.110.10; }
admin_credential() { :; }
kubelet_credential() { :; }
kubeconfig_servers() { echo https://api.example:6443; }
balancer_files() { :; }
port_state() { echo refused; }

respond() { printf 'HTTP/1.0 %s X\r\n\r\n%s\n' "$1" "$2"; }
list_of() { printf '{\n  "items": [\n%b  ]\n}' "$1"; }
working_api() {
  case $1 in
    *' /readyz '*) respond 200 ok ;;
    */nodes?fieldSelector*) respond 200 "$(list_of '    {\n    }\n')" ;;
    */leases/*) respond 200 '{"renewTime":"2999-01-01T00:00:00Z"}' ;;
    *) respond 200 "$(list_of '')" ;;
  esac
}
failing_path=none
tls_exchange() {
  if [[ $8 == *$failing_path* ]]; then failure; else working_api "$8"; fi
}
"""

API_FAILURES = {
    "timeout": "return 1",
    "server-error": "respond 500 error",
    "unauthorized": "respond 401 no",
    "cut-off": "respond 200 '{\"data\":'",
}
# Each check, and a part of the path that fails while all others work.
API_CHECKS = {
    "require_no_blocking_reference in_node_and_pods": "/pods",
    "require_no_blocking_reference in_network_plugin": "/nodes",
    "require_no_blocking_reference in_configmaps": "cluster-info",
    "require_kube_proxy_configmap_updated": "/configmaps",
    "wait_for_own_kube_proxy": "/pods",
    "if addons_must_restart; then fail 3; fi": "/pods",
    "note_ready_pods": "/pods",
    "require 3 leases_are_renewed $NEW": "kube-scheduler",
    "stage_node_ip_flag $OLD $NEW": "/nodes",
    "has_address() { :; }; recovery; confirmed=yes; require_working_cluster": "/daemonsets",
    "has_address() { :; }; save_baseline cluster": "/services",
}
# Each check, and a program or function that it depends on.
HOST_CHECKS = [
    ("flannel_require_paths new", "bridge"),
    ("require_no_blocking_reference in_default_route", "ip"),
    ("require_no_blocking_reference in_network_plugin", "ip"),
    ("require_no_blocking_reference in_kubeconfigs", "getent"),
    ("require_names_switched new", "getent"),
    ("require_reconnect_off", "nft"),
    ("require_no_blocking_reference in_hosts_file", "awk_with_addresses"),
    ("find_stranded_routes", "ip"),
    ("require 3 vip_is_gone 192.168.100.5", "ip"),
    ("remove_routes_from $NEW", "ip"),
    ("require_no_listener_on $OLD", "ss"),
    ("close_dead_connections", "ss"),
    ("save_baseline node", "ss"),
    ("require_control_plane_stopped", "pgrep"),
    ("stage_kubelet_files $OLD $NEW", "systemctl"),
    ("remember network-manager outdated; reload_network_manager $NEW", "systemctl"),
    ("require_endpoint new", "getent"),
    ("require_endpoint new", "kubeconfig_servers"),
    ("wait_for_current_endpoint", "kubeconfig_servers"),
    ("require_endpoint_leads_to_new_addresses", "getent"),
    ("require_node_ports_have_left $OLD", "kube_proxy_tables"),
]


def run_phase(root: Path, code: str, verb: str = "apply") -> subprocess.CompletedProcess[str]:
    """Run the code as the first phase on a new host."""
    root.mkdir(exist_ok=True)
    return call(root, f"{HOST}{code}\nfinish_phase", verb=verb)


@pytest.mark.parametrize("check", API_CHECKS)
def test_a_check_fails_if_one_request_fails(tmp_path: Path, check: str) -> None:
    working = run_phase(tmp_path, check)
    assert working.returncode == 0, working.stderr
    for name, failure in API_FAILURES.items():
        result = run_phase(tmp_path / name, f"failure() {{ {failure}; }}; failing_path={API_CHECKS[check]}\n{check}")
        assert result.returncode in (3, 5), name


@pytest.mark.parametrize(("check", "program"), HOST_CHECKS)
def test_a_check_fails_if_its_program_fails(tmp_path: Path, check: str, program: str) -> None:
    working = run_phase(tmp_path, check)
    assert working.returncode == 0, working.stderr
    result = run_phase(tmp_path / "failing", f"{program}() {{ return 2; }}\n{check}")
    assert result.returncode != 0 and re.search(r"\[(not-checked|blocking-reference)\]", result.stderr)


@pytest.mark.parametrize(
    ("check", "response", "status"),
    [
        ("require_kube_proxy_configmap_updated", 403, 0),
        ("require_kube_proxy_configmap_updated", 404, 0),
        ("require_configmaps_without $OLD", 403, 3),
        ("require_configmaps_without $OLD", 404, 0),
    ],
)
def test_only_a_missing_or_unused_configmap_is_excused(tmp_path: Path, check: str, response: int, status: int) -> None:
    code = f"failure() {{ respond {response} no; }}; failing_path=/configmaps; {check}"
    assert run_phase(tmp_path, code).returncode == status


def test_a_lease_must_be_renewed_although_its_baseline_could_not_be_read(tmp_path: Path) -> None:
    code = """failure() { return 1; }; failing_path=/leases; note_node_lease $OLD
failing_path=none; require 3 leases_are_renewed $NEW"""
    assert "[lease-not-renewed]" in run_phase(tmp_path, code).stderr


def test_a_missing_node_does_not_show_that_the_plugin_has_switched(tmp_path: Path) -> None:
    code = """failure() { respond 200 "$(list_of '')"; }; failing_path=/nodes; wait_for_network_plugin $OLD"""
    assert run_phase(tmp_path, code).returncode == 5


@pytest.mark.parametrize(("port", "status"), [("refused", 0), ("open", 3)])
def test_an_api_that_listens_but_does_not_answer_does_not_count_as_stopped(
    tmp_path: Path, port: str, status: int
) -> None:
    code = f"tls_exchange() {{ return 1; }}; port_state() {{ echo {port}; }}; require_api_closed"
    assert run_phase(tmp_path, code).returncode == status


@pytest.mark.parametrize(("earlier", "status"), [(":", 3), ("run true", 5)])
def test_nothing_is_changed_after_a_failed_query(tmp_path: Path, earlier: str, status: int) -> None:
    code = f"{earlier}; pgrep() {{ return 3; }}; stop_processes 1 etcd; run touch {tmp_path}/changed"
    assert run_phase(tmp_path, code).returncode == status
    assert not (tmp_path / "changed").exists()


def test_a_failed_query_of_systemd_does_not_keep_the_control_plane_stopped(tmp_path: Path) -> None:
    result = run_phase(tmp_path, "systemctl() { [[ $1 != show ]]; }; start_control_plane")
    assert result.returncode == 0
    assert re.findall(r"# systemctl (.*)", result.stdout) == ["daemon-reload", "start kubelet"]


@pytest.mark.parametrize(("answer", "status"), [("::ffff:192.168.100.10", 3), ("fd00::1", 0)])
def test_a_failed_lookup_differs_from_a_name_with_only_ipv6(tmp_path: Path, answer: str, status: int) -> None:
    code = f"getent() {{ [[ $1 == ahostsv6 ]] && echo {answer}; }}; require_no_blocking_reference in_kubeconfigs"
    assert run_phase(tmp_path, code).returncode == status


def test_verify_counts_a_failed_query(tmp_path: Path) -> None:
    assert run_phase(tmp_path, "ip() { return 2; }; find_stranded_routes", "verify").returncode == 1


def test_every_listing_of_the_hosts_state_goes_through_query() -> None:
    commands = [command for file in BASH for command in calls(file)]
    direct = {one.function for one in commands if one.name in ("ip", "bridge", "systemctl") and "show" in one.words}
    # collect.sh contains these two, so their callers add `query`.
    shared = {"advertised_routes", "foreign_ipv6_settings"}
    assert direct == {"reload_changed_services", "unit_files_of", *shared}
    assert [one.place for one in commands if one.name in shared] == []
