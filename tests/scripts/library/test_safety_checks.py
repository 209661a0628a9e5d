"""Single safety checks of the bash library, with fakes for the programs that they query."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.support.lib_call import call

NO_PAUSES = "sleep() { :; }\n"


@pytest.mark.parametrize(("answers", "status"), [("nnynnynny", 3), ("yynyynyyn", 3), ("nyyy", 0), ("yyy", 0)])
def test_etcd_is_stopped_only_beside_members_that_are_steadily_healthy(
    tmp_path: Path, answers: str, status: int
) -> None:
    code = f"""{NO_PAUSES}answers={answers} query=0
members_are_healthy() {{
  problem member-unreachable fake
  [[ ${{answers:query++:1}} == y ]]
}}
has_lost_old_address() {{ return 1; }}
require_other_members_healthy"""
    assert call(tmp_path, code).returncode == status


@pytest.mark.parametrize(
    ("route", "path"),
    [
        ("via inet6 fe80::1 dev eth0 uid 0", "via inet6 fe80::1 dev eth0 onlink"),
        ("via 192.168.110.1 dev eth1 uid 0", "via 192.168.110.1 dev eth1 onlink"),
        ("dev bond0.7 uid 0", "dev bond0.7"),
    ],
)
def test_a_temporary_route_keeps_its_gateway(tmp_path: Path, route: str, path: str) -> None:
    code = f"ip() {{ echo '10.0.0.2 from 10.1.0.1 {route}'; }}; path_to 10.0.0.2 10.1.0.1"
    assert call(tmp_path, code).stdout == f"{path}\n"


def test_a_process_that_survives_sigkill_ends_the_phase_with_a_warning(tmp_path: Path) -> None:
    code = f"""{NO_PAUSES}pids_of() {{ echo 4711; }}
kill() {{ :; }}
uptime_seconds() {{ echo >>{tmp_path}/clock; echo $((10 * $(wc -l <{tmp_path}/clock))); }}
stop_etcd"""
    result = call(tmp_path, code)
    assert result.returncode == 5 and "[process-stuck]" in result.stderr
    assert "WARNING: etcd is stopped on master1" in result.stderr


def journalled_commands(root: Path) -> list[tuple[str, int]]:
    entries = map(json.loads, (root / "state/journal.jsonl").read_text().splitlines())
    return [(entry["step"], entry["exit"]) for entry in entries if entry["event"] == "run"]


def test_the_journal_has_the_real_exit_status_of_each_command(tmp_path: Path) -> None:
    assert call(tmp_path, "run true; run sh -c 'exit 7'").returncode == 1
    assert journalled_commands(tmp_path) == [("true", 0), ("sh -c 'exit 7'", 7)]


def test_a_command_during_which_the_runbook_was_killed_is_journalled_by_the_next_run(tmp_path: Path) -> None:
    assert call(tmp_path, "die() { kill -KILL $$; }; run die").returncode == -9
    assert call(tmp_path, "run true").returncode == 0
    assert journalled_commands(tmp_path) == [("die", 137), ("true", 0)]


@pytest.mark.parametrize("check", ["etcd_has_left 192.168.100.10", "control_plane_has_left 192.168.100.10"])
def test_a_failed_query_of_connections_is_not_an_empty_result(tmp_path: Path, check: str) -> None:
    result = call(tmp_path, f"{NO_PAUSES}ss() {{ return 1; }}; require 3 {check}")
    assert result.returncode == 3 and "[not-checked]" in result.stderr


NETWORK = """own_node() {{ echo {annotation}; }}
compgen() {{ :; }}
tunnel_sources() {{ :; }}
confirmed={confirmed}
require_network_plugin_has_left 192.168.100.10"""


@pytest.mark.parametrize(
    ("annotation", "confirmed", "code"),
    [
        ("192.168.100.10 -", "yes", "plugin-not-restarted"),
        ("- 192.168.100.10/24", "no", "plugin-not-restarted"),
        ("192.168.100.100 -", "no", ""),
        ("- -", "no", "confirmation-required"),
        ("- -", "yes", ""),
    ],
)
def test_a_network_plugin_is_checked_or_needs_confirmation(
    tmp_path: Path, annotation: str, confirmed: str, code: str
) -> None:
    result = call(tmp_path, NETWORK.format(annotation=annotation, confirmed=confirmed))
    assert result.returncode == (3 if code else 0), result.stderr
    assert (f"[{code}]" in result.stderr) == bool(code)


@pytest.mark.parametrize(
    ("text", "status"),
    [
        (r"server: https://192.168.100.10:6443\n", 3),
        (r"controlPlaneEndpoint: 192.168.100.10:6443\n", 3),
        (r"server: https://192.168.100.100:6443\n", 0),
        (r"certSANs:\n  - 192.168.100.10\n", 0),
    ],
)
def test_a_configmap_that_connects_to_the_old_address_stops_the_step(tmp_path: Path, text: str, status: int) -> None:
    code = f"""admin_api() {{ echo '{{"data":{{"key":"{text}"}}}}'; }}
require_configmaps_without 192.168.100.10"""
    assert call(tmp_path, code).returncode == status


def test_a_configmap_that_cannot_be_read_stops_the_step(tmp_path: Path) -> None:
    code = "admin_api() { return 1; }; require_configmaps_without 192.168.100.10"
    result = call(tmp_path, code)
    assert result.returncode == 3 and "[not-checked]" in result.stderr


LEASES = """{no_pauses}uptime_seconds() {{ echo >>{root}/clock; echo $((10 * $(wc -l <{root}/clock))); }}
frozen=$(date -u +%FT%T.000000Z)
node_leases() {{
  echo "worker1 $(date -u +%FT%T.%NZ)"
  echo 'down-before 2020-01-01T00:00:00.000000Z'
  echo "{stale_node} $frozen"
}}
active_members=(master1 master2)
left_out_hosts=(master3)
confirmed=yes
require_no_node_cut_off"""


@pytest.mark.parametrize(("stale_node", "status"), [("worker2", 3), ("master3", 0)])
def test_a_node_that_stops_renewing_its_lease_stops_the_step_unless_it_is_left_out(
    tmp_path: Path, stale_node: str, status: int
) -> None:
    result = call(tmp_path, LEASES.format(no_pauses=NO_PAUSES, root=tmp_path, stale_node=stale_node))
    assert result.returncode == status, result.stderr
    assert (": worker2 [node-cut-off]" in result.stderr) == bool(status)


@pytest.mark.parametrize(
    ("first_run", "status"), [(":", 3), ("confirmed=yes; {check}", 0)], ids=["passed", "confirmed"]
)
def test_only_a_real_confirmation_is_remembered(tmp_path: Path, first_run: str, status: int) -> None:
    check = "problem address-in-use fake; refuse_unless_confirmed"
    assert call(tmp_path, first_run.format(check=check)).returncode == 0
    assert call(tmp_path, check).returncode == status
