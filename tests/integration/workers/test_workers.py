"""Workers whose kubelet connects to the old address of a control plane node switch before that address is removed."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.scenario import Scenario, hosts, make_scenario
from harness.simulated_change import ca_pem
from tests.support.workers import CONF, ChangeWithWorkers, api_server_at, worker

OLD, NEW = "192.168.100.10", "192.168.110.10"
DRAFTS = ["find", "/etc/kubernetes", "-name", ".*.etcd-renumber"]


def one_master(tmp: Path, *names: str, **mapping: object) -> Scenario:
    return make_scenario(tmp, hosts(1), ca_pem(), workers=[{"name": name} for name in names or ("worker1",)], **mapping)


def test_a_worker_follows_its_control_plane_node_and_its_rollback(tmp_path: Path) -> None:
    with ChangeWithWorkers(
        one_master(tmp_path), "3.5", [worker("worker1", api_server_at(OLD))], wide_certificates=True
    ) as rig:
        host = rig["worker1"]
        before, pods = host.read_text(CONF), rig.pod("worker1")
        rig.run_plan(until="worker1 move")
        rig.restart_kubelet("worker1")
        assert rig.kubelet_peers("worker1") == {OLD} and len(pods) == 1
        assert f"https://{OLD}:6443" in rig.status("worker1")
        rig.verify("worker1", "move", expect=1)
        ran = rig.apply("worker1", "move")
        assert "systemctl restart kubelet" in printed_commands(ran)
        assert host.read_text(CONF) == before.replace(OLD, NEW) and rig.kubelet_peers("worker1") == {NEW}
        assert host.path(CONF).stat().st_mode & 0o777 == 0o600 and host.run_or_fail(DRAFTS) == ""
        assert f"/etc/kubernetes/manifests/nginx-proxy.yaml:13: {OLD}" in rig.apply("worker1", "preflight").text
        assert printed_commands(rig.apply("worker1", "move")) == []
        rig.verify("worker1")
        rig.undo("worker1", "move")
        assert host.read_text(CONF) == before and rig.kubelet_peers("worker1") == {OLD}
        assert printed_commands(rig.undo("worker1", "move")) == []
        rig.apply("worker1", "move")
        rig.run_plan(start="master1 check-references")
        assert "[api-not-ready]" in rig.undo("worker1", "move", expect=3).err
        rig.verify("worker1", "move")
        assert rig.pod("worker1") == pods


FEW = (3, 4)  # before the new file is put in place, and between that and kubelet's restart
EACH = pytest.param(tuple(range(20)), marks=pytest.mark.slow, id="each")


@pytest.mark.parametrize("points", [pytest.param(FEW, id="few"), EACH])
def test_a_killed_move_resumes_and_reaches_the_same_state(tmp_path: Path, points: tuple[int, ...]) -> None:
    with ChangeWithWorkers(
        one_master(tmp_path), "3.5", [worker("worker1", api_server_at(OLD))], wide_certificates=True
    ) as rig:
        rig.run_plan(until="worker1 move")
        rig.restart_kubelet("worker1")
        for after in points:
            ran = rig.run_worker_and_kill("worker1", "apply", after)
            if ran.exit == 0:
                break
            assert ran.exit == 137 and len(printed_commands(ran)) == after + 1, ran.text
            if after % 2 == 0:
                rig.apply("worker1", "move")
            rig.undo("worker1", "move")
            assert f"https://{OLD}:6443" in rig["worker1"].read_text(CONF) and rig.kubelet_peers("worker1") == {OLD}
            assert rig["worker1"].run_or_fail(DRAFTS) == ""
        assert after > 3
        rig.apply("worker1", "move")


def test_a_move_is_refused_until_the_control_plane_node_has_moved(tmp_path: Path) -> None:
    with ChangeWithWorkers(
        one_master(tmp_path), "3.5", [worker("worker1", api_server_at(OLD))], wide_certificates=True
    ) as rig:
        text = rig.apply("worker1", "preflight").text
        assert f"https://{OLD}:6443" in text and NEW in text
        ran = rig.apply("worker1", "move", expect=3)
        assert "[api-not-ready]" in ran.err and NEW in ran.err and printed_commands(ran) == []
        assert f"https://{OLD}:6443" in rig["worker1"].read_text(CONF)


@pytest.mark.parametrize("calls", ["api.example:6443", "127.0.0.1:6443", "192.168.100.101:6443"])
def test_nothing_changes_if_kubelet_connects_to_another_server(tmp_path: Path, calls: str) -> None:
    with ChangeWithWorkers(one_master(tmp_path), "3.5", [worker("worker1", calls)], wide_certificates=True) as rig:
        before = rig["worker1"].read_text(CONF)
        for ran in (rig.apply("worker1", "move"), rig.verify("worker1", "move"), rig.undo("worker1", "move")):
            assert f"https://{calls}" in ran.out and printed_commands(ran) == []
        assert rig["worker1"].read_text(CONF) == before


LISTS = {"a balancer": ("127.0.0.1:6443", "/etc/nginx/nginx.conf"), "a name": ("api.example:6443", "/etc/hosts")}


@pytest.mark.parametrize("calls", LISTS)
def test_a_move_is_refused_while_a_balancer_has_only_the_old_address(tmp_path: Path, calls: str) -> None:
    server, file = LISTS[calls]
    with ChangeWithWorkers(one_master(tmp_path), "3.5", [worker("worker1", server)], wide_certificates=True) as rig:
        one = rig["worker1"]
        before = one.read_text(file) if one.path(file).exists() else ""
        line = "  server {};\n" if "nginx" in file else "{} api.example\n"
        one.write_text(file, before + line.format(OLD))
        ran = rig.apply("worker1", "move", expect=3)
        place = file if "nginx" in file else "api.example"
        assert all(value in ran.err for value in ("[endpoint-not-updated]", place, OLD, NEW)), ran.err
        one.write_text(file, before + line.format(OLD) + line.format(NEW))
        assert printed_commands(rig.apply("worker1", "move")) == []


def test_an_unknown_worker_and_one_that_uses_another_node_are_refused(tmp_path: Path) -> None:
    made = make_scenario(
        tmp_path, hosts(2), ca_pem(), workers=[{"name": "worker1"}, {"name": "worker2", "calls": "master2"}]
    )
    there = [worker("worker1", api_server_at("192.168.100.11")), worker("stranger", api_server_at(OLD), 51)]
    with ChangeWithWorkers(made, "3.5", there, wide_certificates=True) as rig:
        ran = rig.apply("worker1", "preflight", expect=4)
        assert all(value in ran.err for value in ("[wrong-member]", "192.168.100.11", "master2", "master1")), ran.err
        ran = rig.apply("stranger", "move", expect=4)
        assert "[wrong-host]" in ran.err and "'stranger'" in ran.err
        ran = rig.runbook("stranger", "status")
        assert ran.exit == 4 and "'stranger'" in ran.err and ran.out == ""
        rig["stranger"].path(CONF).unlink()
        ran = rig.apply("stranger", "move", expect=4)
        assert "[wrong-host]" in ran.err and CONF in ran.err


@pytest.mark.slow
def test_a_crashing_kubelet_is_reported_and_the_move_can_be_undone(tmp_path: Path) -> None:
    with ChangeWithWorkers(
        one_master(tmp_path), "3.5", [worker("worker1", api_server_at(OLD))], wide_certificates=True
    ) as rig:
        rig.run_plan(until="worker1 move")
        rig["worker1"].write_text("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--no-such-flag\n")
        ran = rig.apply("worker1", "move", expect=5)
        assert re.search(r"\[(kubelet-down|old-connection)\]", ran.err) and "journalctl -u kubelet" in ran.err
        rig["worker1"].write_text("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=\n")
        rig.undo("worker1", "move")
        assert f"https://{OLD}:6443" in rig["worker1"].read_text(CONF) and rig.kubelet_peers("worker1") == {OLD}
        rig.apply("worker1", "move")


@pytest.mark.slow
@pytest.mark.parametrize("method", ["bridge", "restore"])
def test_a_worker_follows_in_bridge_and_restore(tmp_path: Path, method: str) -> None:
    """The control plane node has already lost its old address, or loses it while the API is down."""
    made = one_master(tmp_path, version="3.5", method=method)
    with ChangeWithWorkers(made, "3.5", [worker("worker1", api_server_at(OLD))], wide_certificates=True) as rig:
        if method == "bridge":
            rig.crash_all()
            rig["worker1"].write_text("/root/reconnect.sh", (made.folder / "reconnect.sh").read_text())
            rig["worker1"].run_or_fail(["bash", "/root/reconnect.sh", "on"])
        rig.run_plan()
        assert f"https://{NEW}:6443" in rig["worker1"].read_text(CONF) and rig.kubelet_peers("worker1") == {NEW}
        rig.verify("worker1", "move")
        if method == "bridge":
            rig["worker1"].run_or_fail(["bash", "/root/reconnect.sh", "off"])
        rig.undo("worker1", "move", expect=3)
