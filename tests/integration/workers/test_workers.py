"""Workers whose kubelet connects to the old address of a control plane node switch before that address is removed."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.scenario import Scenario, hosts, make_scenario
from harness.simulated_change import ca_pem
from tests.support.workers import CONF, ChangeWithWorkers, api_server_at, worker

OLD_ADDRESS, NEW_ADDRESS = "192.168.100.10", "192.168.110.10"
WORKER1 = worker("worker1", api_server_at(OLD_ADDRESS))
FIND_STAGED_FILES = ["find", "/etc/kubernetes", "-name", ".*.etcd-renumber"]


def make_one_member_scenario(directory: Path, *names: str, **mapping: object) -> Scenario:
    """Render a change of one control plane node with these workers, by default worker1."""
    return make_scenario(
        directory, hosts(1), ca_pem(), workers=[{"name": name} for name in names or ("worker1",)], **mapping
    )


def test_a_worker_follows_its_control_plane_node_and_its_rollback(tmp_path: Path) -> None:
    scenario = make_one_member_scenario(tmp_path)
    with ChangeWithWorkers(scenario, "3.5", [WORKER1], wide_certificates=True) as simulation:
        host = simulation["worker1"]
        before, pod_pids = host.read_text(CONF), simulation.pod("worker1")
        simulation.run_plan(until="worker1 move")
        simulation.restart_kubelet("worker1")
        assert simulation.kubelet_peers("worker1") == {OLD_ADDRESS} and len(pod_pids) == 1
        assert f"https://{OLD_ADDRESS}:6443" in simulation.status("worker1")
        simulation.verify("worker1", "move", expect=1)
        result = simulation.apply("worker1", "move")
        assert "systemctl restart kubelet" in printed_commands(result)
        assert host.read_text(CONF) == before.replace(OLD_ADDRESS, NEW_ADDRESS)
        assert simulation.kubelet_peers("worker1") == {NEW_ADDRESS}
        assert host.path(CONF).stat().st_mode & 0o777 == 0o600 and host.run_or_fail(FIND_STAGED_FILES) == ""
        assert (
            f"/etc/kubernetes/manifests/nginx-proxy.yaml:13: {OLD_ADDRESS}"
            in simulation.apply("worker1", "preflight").text
        )
        assert printed_commands(simulation.apply("worker1", "move")) == []
        simulation.verify("worker1")
        simulation.undo("worker1", "move")
        assert host.read_text(CONF) == before and simulation.kubelet_peers("worker1") == {OLD_ADDRESS}
        assert printed_commands(simulation.undo("worker1", "move")) == []
        simulation.apply("worker1", "move")
        simulation.run_plan(start="master1 check-references")
        assert "[api-not-ready]" in simulation.undo("worker1", "move", expect=3).err
        simulation.verify("worker1", "move")
        assert simulation.pod("worker1") == pod_pids


@pytest.mark.slow
def test_a_killed_move_resumes_and_reaches_the_same_state(tmp_path: Path) -> None:
    scenario = make_one_member_scenario(tmp_path)
    with ChangeWithWorkers(scenario, "3.5", [WORKER1], wide_certificates=True) as simulation:
        simulation.run_plan(until="worker1 move")
        simulation.restart_kubelet("worker1")
        for kill_point in range(20):
            result = simulation.run_worker_and_kill("worker1", "apply", kill_point)
            if result.exit == 0:
                break
            assert result.exit == 137 and len(printed_commands(result)) == kill_point + 1, result.text
            if kill_point % 2 == 0:
                simulation.apply("worker1", "move")
            simulation.undo("worker1", "move")
            assert f"https://{OLD_ADDRESS}:6443" in simulation["worker1"].read_text(CONF)
            assert simulation.kubelet_peers("worker1") == {OLD_ADDRESS}
            assert simulation["worker1"].run_or_fail(FIND_STAGED_FILES) == ""
        assert kill_point > 3
        simulation.apply("worker1", "move")


def test_a_move_is_refused_until_the_control_plane_node_has_moved(tmp_path: Path) -> None:
    scenario = make_one_member_scenario(tmp_path)
    with ChangeWithWorkers(scenario, "3.5", [WORKER1], wide_certificates=True) as simulation:
        output = simulation.apply("worker1", "preflight").text
        assert f"https://{OLD_ADDRESS}:6443" in output and NEW_ADDRESS in output
        result = simulation.apply("worker1", "move", expect=3)
        assert "[api-not-ready]" in result.err and NEW_ADDRESS in result.err and printed_commands(result) == []
        assert f"https://{OLD_ADDRESS}:6443" in simulation["worker1"].read_text(CONF)


@pytest.mark.parametrize("server", ["api.example:6443", "192.168.100.101:6443"])
def test_nothing_changes_if_kubelet_connects_to_another_server(tmp_path: Path, server: str) -> None:
    scenario = make_one_member_scenario(tmp_path)
    with ChangeWithWorkers(scenario, "3.5", [worker("worker1", server)], wide_certificates=True) as simulation:
        simulation["worker1"].write_text("/etc/hosts", "192.168.100.101 api.example\n")
        before = simulation["worker1"].read_text(CONF)
        for result in (
            simulation.apply("worker1", "move"),
            simulation.verify("worker1", "move"),
            simulation.undo("worker1", "move"),
        ):
            assert f"https://{server}" in result.out and printed_commands(result) == []
        assert simulation["worker1"].read_text(CONF) == before


# The server in kubelet.conf, and the file that maps it to the address of a control plane node.
INDIRECT_ENDPOINTS = {
    "load balancer": ("127.0.0.1:6443", "/etc/nginx/nginx.conf"),
    "host name": ("api.example:6443", "/etc/hosts"),
}


@pytest.mark.parametrize("endpoint_kind", INDIRECT_ENDPOINTS)
def test_a_move_is_refused_while_a_balancer_has_only_the_old_address(tmp_path: Path, endpoint_kind: str) -> None:
    server, file = INDIRECT_ENDPOINTS[endpoint_kind]
    scenario = make_one_member_scenario(tmp_path)
    with ChangeWithWorkers(scenario, "3.5", [worker("worker1", server)], wide_certificates=True) as simulation:
        host = simulation["worker1"]
        before = host.read_text(file) if host.path(file).exists() else ""
        line = "  server {};\n" if "nginx" in file else "{} api.example\n"
        host.write_text(file, before + line.format(OLD_ADDRESS))
        result = simulation.apply("worker1", "move", expect=3)
        location = file if "nginx" in file else "api.example"
        expected = ("[endpoint-not-updated]", location, OLD_ADDRESS, NEW_ADDRESS)
        assert all(value in result.err for value in expected), result.err
        host.write_text(file, before + line.format(OLD_ADDRESS) + line.format(NEW_ADDRESS))
        assert printed_commands(simulation.apply("worker1", "move")) == []


def test_an_unknown_worker_and_one_that_uses_another_node_are_refused(tmp_path: Path) -> None:
    scenario = make_scenario(
        tmp_path, hosts(2), ca_pem(), workers=[{"name": "worker1"}, {"name": "worker2", "calls": "master2"}]
    )
    workers = [worker("worker1", api_server_at("192.168.100.11")), worker("unplanned", api_server_at(OLD_ADDRESS), 51)]
    with ChangeWithWorkers(scenario, "3.5", workers, wide_certificates=True) as simulation:
        result = simulation.apply("worker1", "preflight", expect=4)
        expected = ("[wrong-member]", "192.168.100.11", "master2", "master1")
        assert all(value in result.err for value in expected), result.err
        result = simulation.apply("unplanned", "move", expect=4)
        assert "[wrong-host]" in result.err and "'unplanned'" in result.err
        result = simulation.runbook("unplanned", "status")
        assert result.exit == 4 and "'unplanned'" in result.err and result.out == ""
        simulation["unplanned"].path(CONF).unlink()
        result = simulation.apply("unplanned", "move", expect=4)
        assert "[wrong-host]" in result.err and CONF in result.err


@pytest.mark.slow
def test_a_crashing_kubelet_is_reported_and_the_move_can_be_undone(tmp_path: Path) -> None:
    scenario = make_one_member_scenario(tmp_path)
    with ChangeWithWorkers(scenario, "3.5", [WORKER1], wide_certificates=True) as simulation:
        simulation.run_plan(until="worker1 move")
        simulation["worker1"].write_text("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--no-such-flag\n")
        result = simulation.apply("worker1", "move", expect=5)
        assert re.search(r"\[(kubelet-down|old-connection)\]", result.err) and "journalctl -u kubelet" in result.err
        simulation["worker1"].write_text("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=\n")
        simulation.undo("worker1", "move")
        assert f"https://{OLD_ADDRESS}:6443" in simulation["worker1"].read_text(CONF)
        assert simulation.kubelet_peers("worker1") == {OLD_ADDRESS}
        simulation.apply("worker1", "move")


@pytest.mark.slow
@pytest.mark.parametrize("method", ["bridge", "restore"])
def test_a_worker_follows_in_bridge_and_restore(tmp_path: Path, method: str) -> None:
    """The control plane node has already lost its old address, or loses it while the API is down."""
    scenario = make_one_member_scenario(tmp_path, version="3.5", method=method)
    with ChangeWithWorkers(scenario, "3.5", [WORKER1], wide_certificates=True) as simulation:
        if method == "bridge":
            simulation.crash_all()
            simulation["worker1"].write_text("/root/reconnect.sh", (scenario.folder / "reconnect.sh").read_text())
            simulation["worker1"].run_or_fail(["bash", "/root/reconnect.sh", "on"])
        simulation.run_plan()
        assert f"https://{NEW_ADDRESS}:6443" in simulation["worker1"].read_text(CONF)
        assert simulation.kubelet_peers("worker1") == {NEW_ADDRESS}
        simulation.verify("worker1", "move")
        if method == "bridge":
            simulation["worker1"].run_or_fail(["bash", "/root/reconnect.sh", "off"])
        simulation.undo("worker1", "move", expect=3)
