"""The plan and the runbook's checks in real-world situations in which only the members move."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.planning.plan import from_json, plan
from etcd_renumber.render.change_folder import render
from harness.scenario import hosts, make_scenario
from tests.support.library_source import SETTINGS, library_source

OLD, NEW, NAME = "192.168.100.10", "192.168.110.10", "lb.kubesphere.local"
MEMBERS = f"""
etcd_member master1 {OLD} {NEW}
etcd_member master2 192.168.100.11 192.168.110.11
etcd_member master3 192.168.100.12 192.168.110.12
this_member master1
set_active_members
VERB=apply
sleep() {{ :; }}
"""


def run(root: Path, code: str) -> subprocess.CompletedProcess[str]:
    """Run library code. It reads /etc/hosts and kube-proxy's copy of it from files below `root`."""
    library = (
        library_source().replace("/proc/$pid/root/etc/hosts", f"{root}/copy").replace("/etc/hosts", f"{root}/hosts")
    )
    (root / "script.sh").write_text(SETTINGS + library + MEMBERS + code)
    return subprocess.run(["bash", root / "script.sh"], capture_output=True, text=True, timeout=60, check=False)


def test_an_address_that_the_host_already_has_is_neither_added_nor_deleted_in_a_rollback(tmp_path: Path) -> None:
    make_scenario(tmp_path, hosts(2))
    (tmp_path / "facts/master1/host.txt").write_text(
        f"address\t{OLD}/24\teth0\tstays\naddress\t{NEW}/24\teth1\tstays\n"
    )
    change = plan(load(tmp_path))
    assert [line.host for line in change.order if line.action == "add"] == ["master2"]
    assert from_json(change.json).order == change.order
    page = render(change)["RUNBOOK.md"]
    assert f"ip address del {NEW}" not in page
    assert "ip address del 192.168.110.11" in page


@pytest.mark.parametrize(
    ("on_host", "in_pod", "connected_to", "status"),
    [
        ([NEW], [OLD], OLD, 3),
        ([NEW], [OLD], "", 3),
        ([NEW], [], OLD, 3),
        ([OLD, NEW], [OLD], OLD, 3),
        ([NEW], [NEW], NEW, 0),
        ([OLD, NEW], [OLD, NEW], OLD, 0),
        (["192.168.100.100"], ["192.168.100.100"], "192.168.100.100", 0),
        ([], [], OLD, 0),
    ],
)
def test_kube_proxy_must_follow_a_name_in_the_hosts_file(
    tmp_path: Path, on_host: list[str], in_pod: list[str], connected_to: str, status: int
) -> None:
    (tmp_path / "hosts").write_text(f"# {OLD} {NAME}\n" + "".join(f"{address}\tbox1 {NAME}\n" for address in on_host))
    if in_pod:
        (tmp_path / "copy").write_text("".join(f"{address} {NAME}\n" for address in in_pod))
    result = run(
        tmp_path,
        f"""
        kubeconfig_hosts() {{ echo {NAME}; }}
        pids_of() {{ echo 4711; }}
        api_connections_of() {{ echo {connected_to}; }}
        require_kube_proxy_follows_hosts_file
        """,
    )
    assert result.returncode == status, result.stderr
    assert ("[kube-proxy-not-restarted]" in result.stderr) == bool(status)


@pytest.mark.parametrize("method", ["rolling", "bridge"])
def test_members_and_workers_check_kube_proxy(tmp_path: Path, method: str) -> None:
    scenario = make_scenario(tmp_path, hosts(1), method=method, hosts_file=True, workers=[{"name": "worker1"}])
    for folder, phase in (("hosts/master1", "check_references"), ("workers", "move")):
        body = (scenario.folder / folder / "runbook.sh").read_text().partition(f"\n{phase}() {{")[2].partition("\n}")[0]
        assert "require_kube_proxy_follows_hosts_file" in body.split()


@pytest.mark.parametrize(
    ("own_address", "reachable", "has_leave", "is_cut_off"),
    [
        (NEW, "", True, True),
        (NEW, "192.168.100.12", True, False),
        (NEW, "192.168.110.11", True, False),
        (OLD, "", True, False),
        (NEW, "", False, False),
    ],
)
def test_move_names_the_missing_route_if_no_member_is_reachable_from_the_new_address(
    tmp_path: Path, own_address: str, reachable: str, has_leave: bool, is_cut_off: bool
) -> None:
    result = run(
        tmp_path,
        f"""
        has_own_phase() {{ {str(has_leave).lower()}; }}
        has_address() {{ [[ $1 == {own_address} ]]; }}
        port_state() {{ if contains_word "$1" {own_address} {reachable}; then echo refused; else echo silent; fi; }}
        members_at() {{ :; }}
        require_other_members_healthy
        """,
    )
    assert result.returncode == 3, result.stderr
    assert ("undo leave" in result.stderr) == is_cut_off
