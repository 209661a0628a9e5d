"""Failures between the jump host and the hosts, with a real etcd behind a real sshd."""

from __future__ import annotations

import os
import re
import signal
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.lab.process import wait_for_exit
from harness.scenario import hosts, make_scenario
from harness.simulated_change import ca_pem
from tests.support.fake_runbooks import error_code, only_step, step_number
from tests.support.ssh import ADMIN, AS_ROOT, JumpHost, jump_host, key_pair

pytestmark = AS_ROOT

STOPPING_KUBELET = "| ==> Stop kubelet"


def assert_output_shown_once(jump: JumpHost, host: str, phase: str, text: str) -> None:
    """Check that run.sh has printed each line of the runbook's output exactly once."""
    (path,) = jump.simulation[host].path(f"{jump.simulation.scenario.state}/output").glob(f"*-apply-{phase}.out")
    printed = [restore_step for restore_step in path.read_text().splitlines() if restore_step]
    shown = re.findall(rf"^{host} +\| (.+)$", text, re.M)
    begin = shown.index(printed[0])
    without_notices = [restore_step for restore_step in shown[begin:] if "[unreachable]" not in restore_step]
    assert len(printed) > 3 and without_notices[: len(printed)] == printed


@pytest.mark.slow
def test_move_survives_a_network_outage(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with jump_host(scenario, "3.5", tmp_path / "keys", wide_certificates=True) as jump:
        jump.simulation.prepare_all()
        with jump.simulation.writer() as writer:
            running = jump.start("apply", "--yes", *only_step(step_number(jump.simulation.scenario, "master1", "move")))
            jump.wait_for_output(running, STOPPING_KUBELET)
            jump.simulation.lab.cut("jump")
            jump.wait_for_output(running, "[unreachable]")
            jump.simulation.lab.reconnect("jump")
            result = running.wait(300)
        assert result.exit == 0, result.text
        assert_output_shown_once(jump, "master1", "move", result.text)
        jump.simulation.verify("master1", "move")
        assert writer.lost() == []


@pytest.mark.slow
def test_a_change_survives_killed_connections_and_the_removal_of_their_address(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with jump_host(scenario, "3.5", tmp_path / "keys", wide_certificates=True) as jump:
        jump.simulation.prepare_all()
        first, last = (str(step_number(jump.simulation.scenario, "master1", phase)) for phase in ("move", "release"))
        running = jump.start("apply", "--yes", "--from", first, "--to", last)
        jump.wait_for_output(running, STOPPING_KUBELET)
        for pid in jump.connections("master1"):
            kill_and_wait(pid)
        jump.wait_for_output(running, "| ==> Start the control plane")
        jump.simulation.remove_old("master1")
        result = running.wait(300)
        assert result.exit == 0, result.text
        assert_output_shown_once(jump, "master1", "move", result.text)
        assert "NOW: remove" not in result.text, "the old address is already removed"


def kill_and_wait(pid: int) -> None:
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError:
        return
    wait_for_exit(pid, 5)


@pytest.mark.slow
def test_run_sh_killed_in_the_middle_of_move_and_started_again(tmp_path: Path) -> None:
    with jump_host(
        make_scenario(tmp_path, hosts(3), ca_pem()), "3.4", tmp_path / "keys", ADMIN, wide_certificates=True
    ) as jump:
        jump.simulation.prepare_all()
        running = jump.start("apply", "--yes", *only_step(step_number(jump.simulation.scenario, "master1", "move")))
        jump.wait_for_output(running, STOPPING_KUBELET)
        running.kill_all(signal.SIGKILL)
        rerun = jump.run("apply", "--yes", *only_step(step_number(jump.simulation.scenario, "master1", "move")))
        assert re.findall(r"\|     # .*", rerun.text) == [], "the first run has completed the phase"
        jump.simulation.verify("master1", "move")


def test_a_second_run_sh_waits_for_the_lock_of_the_runbook(tmp_path: Path) -> None:
    with jump_host(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5", tmp_path / "keys") as jump:
        jump.run("apply", "--yes", "--to", str(step_number(jump.simulation.scenario, "master1", "prepare")))
        lock_holder = jump.simulation["master1"].start(
            ["flock", f"{jump.simulation.scenario.state}/lock", "sleep", "25"]
        )
        running = jump.start("apply", "--yes", "--from", "1", "--to", "1")
        jump.wait_for_output(running, "[locked]")
        assert re.search(r"apply prepare.* 20\d\d-.*\[locked\]", running.text)
        assert lock_holder.wait(120).exit == 0, lock_holder.text
        assert running.wait(120).exit == 0, running.text


def test_host_keys_names_and_sudo_are_checked_before_anything_is_copied(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with jump_host(scenario, "3.5", tmp_path / "keys", ADMIN) as jump:
        jump.write_known_hosts({})
        result = jump.run("apply", "--yes", expect=255)
        assert error_code(result) == "host-key-unknown" and "ssh-keyscan 192.168.100.10 " in result.text
        key_pair(jump.keys, "other")
        jump.write_known_hosts({"192.168.100.10": "other"})
        jump.host.write_text("/root/.ssh/config", f"User {ADMIN}\nStrictHostKeyChecking no\n", 0o600)
        result = jump.run("apply", "--yes", expect=4)
        assert error_code(result) == "host-key-changed" and "| 192.168.100.10: " in result.text
        jump.write_known_hosts({"192.168.100.10": "master1"})
        jump.simulation["master1"].write_text("/etc/sudoers", "root ALL=(ALL) ALL\n", 0o440)
        result = jump.run("apply", "--yes", expect=2)
        assert error_code(result) == "not-root"
        jump.simulation["master1"].write_text(f"/etc/ssh/keys/{ADMIN}", "")
        assert "Permission denied" in jump.run("apply", "--yes", expect=255).text
        jump.simulation["master1"].run_or_fail(["test", "!", "-e", "/var/lib/etcd-renumber"])


def test_the_known_key_is_accepted_on_the_new_address_with_another_port_and_a_quiet_ssh(tmp_path: Path) -> None:
    with jump_host(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5", tmp_path / "keys") as jump:
        host = jump.simulation["master1"]
        host.start(["/usr/sbin/sshd", "-D", "-e", "-f", "/etc/ssh/sshd_config", "-p", "2222"])
        host.wait_for(lambda: ":2222 " in host.run_or_fail(["ss", "-Htln"]), 10, "sshd listens on port 2222")
        jump.host.write_text("/root/.ssh/config", "Port 2222\nLogLevel QUIET\n", 0o600)
        jump.write_known_hosts({"[192.168.100.10]:2222": "master1"})
        jump.simulation.add_new("master1")
        jump.simulation.remove_old("master1")
        assert "[no-runbook]" in jump.run("status").text


@pytest.mark.slow
def test_of_several_addresses_the_first_with_the_right_etcd_is_taken(tmp_path: Path) -> None:
    """The targets are a name that does not resolve, the other member's host, and the right host."""
    ssh = {"master1": ["nowhere.invalid", "192.168.100.11", "root@192.168.100.10"], "master2": "192.168.100.11"}
    scenario = make_scenario(tmp_path, hosts(2), ca_pem(), ssh=ssh)
    with jump_host(scenario, "3.5", tmp_path / "keys", wide_certificates=True) as jump:
        text = re.sub(" +", " ", jump.run("apply", "--yes", "--to", "2").text)
        assert "master1 | answers on root@192.168.100.10" in text and "master2 | answers on 192.168.100.11" in text
        jump.simulation.remove_old("master1")
        result = jump.run("apply", "--yes", expect=4)
        assert error_code(result) == "wrong-host" and "192.168.100.11: this is not master1" in result.text
        assert "root@192.168.100.10: ssh: connect" in result.text
