"""Failures between the jump host and the hosts, with a real etcd behind a real sshd."""

from __future__ import annotations

import os
import re
import signal
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.lab.process import start, wait_for_exit
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.fake_runbooks import ENTER, error_code, only_step, step_number
from tests.support.ssh import ADMIN, AS_ROOT, JumpHost, changing_addresses, jump_host, key_pair

pytestmark = AS_ROOT

SWAP = "| ==> Stop kubelet"


def assert_output_shown_once(j: JumpHost, host: str, phase: str, text: str) -> None:
    """Check that run.sh has printed each line of the runbook's output exactly once."""
    (path,) = j.simulation[host].path(f"{j.simulation.scenario.state}/output").glob(f"*-apply-{phase}.out")
    printed = [line for line in path.read_text().splitlines() if line]
    shown = re.findall(rf"^{host} +\| (.+)$", text, re.M)
    begin = shown.index(printed[0])
    own = [line for line in shown[begin:] if "[unreachable]" not in line]
    assert len(printed) > 3 and own[: len(printed)] == printed


@pytest.mark.slow
def test_move_survives_a_network_outage(tmp_path: Path) -> None:
    with jump_host(make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", tmp_path / "keys", wide_certificates=True) as j:
        j.simulation.prepare_all()
        with j.simulation.writer() as writer:
            running = j.start("apply", "--yes", *only_step(step_number(j.simulation.scenario, "master1", "move")))
            j.wait_for_output(running, SWAP)
            j.simulation.lab.cut("jump")
            j.wait_for_output(running, "[unreachable]")
            j.simulation.lab.reconnect("jump")
            ran = running.wait(300)
        assert ran.exit == 0, ran.text
        assert_output_shown_once(j, "master1", "move", ran.text)
        j.simulation.verify("master1", "move")
        assert writer.lost() == []


@pytest.mark.slow
def test_restore_survives_a_network_outage(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(2), ca_pem(), version="3.5", method="restore")
    with jump_host(made, "3.5", tmp_path / "keys", ADMIN, wide_certificates=True) as j:
        put = j.simulation["master1"].etcdctl("put", "kept", "whole")
        assert put.exit == 0, put.text
        line = next(n.line for n in made.change.order if n.phase == "restore")
        running = j.start("apply", "--yes", "--to", str(line))
        with changing_addresses(j.simulation, running):
            j.wait_for_output(running, "| apply restore on master1")
        j.simulation.lab.cut("jump")
        j.wait_for_output(running, "[unreachable]")
        j.simulation.lab.reconnect("jump")
        ran = running.wait(300)
        assert ran.exit == 0, ran.text
        assert_output_shown_once(j, "master1", "restore", ran.text)
        running = j.start("apply", "--yes")
        with changing_addresses(j.simulation, running):
            ran = running.wait(300)
        assert ran.exit == 0, ran.text
        j.simulation.lab.wait_healthy()
        assert j.simulation["master2"].etcdctl("get", "kept").out.split() == ["kept", "whole"]


@pytest.mark.slow
def test_a_change_survives_killed_connections_and_the_removal_of_their_address(tmp_path: Path) -> None:
    with jump_host(make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", tmp_path / "keys", wide_certificates=True) as j:
        j.simulation.prepare_all()
        first, last = (str(step_number(j.simulation.scenario, "master1", phase)) for phase in ("move", "release"))
        running = j.start("apply", "--yes", "--from", first, "--to", last)
        j.wait_for_output(running, SWAP)
        for pid in j.connections("master1"):
            kill(pid)
        j.wait_for_output(running, "| ==> Start the control plane")
        j.simulation.remove_old("master1")
        ran = running.wait(300)
        assert ran.exit == 0, ran.text
        assert_output_shown_once(j, "master1", "move", ran.text)
        assert "NOW: remove" not in ran.text, "it is gone already"


def kill(pid: int) -> None:
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError:
        return
    wait_for_exit(pid, 5)


def test_run_sh_killed_in_the_middle_of_move_and_started_again(tmp_path: Path) -> None:
    with jump_host(
        make_scenario(tmp_path, hosts(3), ca_pem()), "3.4", tmp_path / "keys", ADMIN, wide_certificates=True
    ) as j:
        j.simulation.prepare_all()
        running = j.start("apply", "--yes", *only_step(step_number(j.simulation.scenario, "master1", "move")))
        j.wait_for_output(running, SWAP)
        running.kill_all(signal.SIGKILL)
        again = j.run("apply", "--yes", *only_step(step_number(j.simulation.scenario, "master1", "move")))
        assert re.findall(r"\|     # .*", again.text) == [], "the first run has completed the phase"
        j.simulation.verify("master1", "move")


def test_a_second_run_sh_waits_for_the_lock_of_the_runbook(tmp_path: Path) -> None:
    with jump_host(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5", tmp_path / "keys") as j:
        j.run("apply", "--yes", "--to", str(step_number(j.simulation.scenario, "master1", "prepare")))
        first = j.simulation["master1"].start(["flock", f"{j.simulation.scenario.state}/lock", "sleep", "25"])
        second = j.start("apply", "--yes", "--from", "1", "--to", "1")
        j.wait_for_output(second, "[locked]")
        assert re.search(r"apply prepare.* 20\d\d-.*\[locked\]", second.text)
        assert first.wait(120).exit == 0, first.text
        assert second.wait(120).exit == 0, second.text


def test_host_keys_names_and_sudo_are_checked_before_anything_is_copied(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(1), ca_pem())
    with jump_host(made, "3.5", tmp_path / "keys", ADMIN) as j:
        j.write_known_hosts({})
        ran = j.run("apply", "--yes", expect=255)
        assert error_code(ran) == "host-key-unknown" and "ssh-keyscan 192.168.100.10 " in ran.text
        key_pair(j.keys, "other")
        j.write_known_hosts({"192.168.100.10": "other"})
        j.host.write_text("/root/.ssh/config", f"User {ADMIN}\nStrictHostKeyChecking no\n", 0o600)
        ran = j.run("apply", "--yes", expect=4)
        assert error_code(ran) == "host-key-changed" and "| 192.168.100.10: " in ran.text
        j.write_known_hosts({"192.168.100.10": "master1"})
        j.simulation["master1"].write_text("/etc/sudoers", "root ALL=(ALL) ALL\n", 0o440)
        ran = j.run("apply", "--yes", expect=2)
        assert error_code(ran) == "not-root"
        j.simulation["master1"].write_text(f"/etc/ssh/keys/{ADMIN}", "")
        assert "Permission denied" in j.run("apply", "--yes", expect=255).text
        j.simulation["master1"].run_or_fail(["test", "!", "-e", "/var/lib/etcd-renumber"])


def test_the_known_key_is_accepted_on_the_new_address_with_another_port_and_a_quiet_ssh(tmp_path: Path) -> None:
    with jump_host(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5", tmp_path / "keys") as j:
        host = j.simulation["master1"]
        host.start(["/usr/sbin/sshd", "-D", "-e", "-f", "/etc/ssh/sshd_config", "-p", "2222"])
        host.wait_for(lambda: ":2222 " in host.run_or_fail(["ss", "-Htln"]), 10, "sshd listens on port 2222")
        j.host.write_text("/root/.ssh/config", "Port 2222\nLogLevel QUIET\n", 0o600)
        j.write_known_hosts({"[192.168.100.10]:2222": "master1"})
        j.simulation.add_new("master1")
        j.simulation.remove_old("master1")
        assert "[no-runbook]" in j.run("status").text


@pytest.mark.slow
def test_of_several_addresses_the_first_with_the_right_etcd_is_taken(tmp_path: Path) -> None:
    """The targets are a name that does not resolve, the other member's host, and the right host."""
    ssh = {"master1": ["nowhere.invalid", "192.168.100.11", "root@192.168.100.10"], "master2": "192.168.100.11"}
    made = make_scenario(tmp_path, hosts(2), ca_pem(), ssh=ssh)
    with jump_host(made, "3.5", tmp_path / "keys", wide_certificates=True) as j:
        text = re.sub(" +", " ", j.run("apply", "--yes", "--to", "2").text)
        assert "master1 | answers on root@192.168.100.10" in text and "master2 | answers on 192.168.100.11" in text
        j.simulation.remove_old("master1")
        ran = j.run("apply", "--yes", expect=4)
        assert error_code(ran) == "wrong-host" and "192.168.100.11: this is not master1" in ran.text
        assert "root@192.168.100.10: ssh: connect" in ran.text


@pytest.mark.slow
def test_a_change_runs_through_a_custom_transport(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(2), ca_pem())
    with SimulatedChange(made, "3.5", wide_certificates=True) as rig:
        pids = " ".join(str(rig[m.name].namespaces.pid) for m in made.members)
        env = {**os.environ, "ETCD_RENUMBER_SSH": f"bash {ENTER}", "HOST_PIDS": pids}
        running = start(["bash", str(made.folder / "run.sh"), "apply", "--yes"], env=env)
        with changing_addresses(rig, running):
            ran = running.wait(460)
        assert ran.exit == 0, ran.text
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")
