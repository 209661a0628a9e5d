"""Failures between the jump host and the hosts, with a real etcd behind a real sshd."""

from __future__ import annotations

import os
import re
import signal
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.lab.process import start, wait_for_exit
from harness.scenario import hosts, scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.ssh import ADMIN, AS_ROOT, Jump, jump, key, people
from tests.support.stub import ENTER, error_code, only_step, step_number

pytestmark = AS_ROOT

SWAP = "| ==> Stop kubelet"


def assert_output_shown_once(j: Jump, host: str, phase: str, text: str) -> None:
    """Check that run.sh has printed each line of the runbook's output exactly once."""
    (path,) = j.rig[host].path(f"{j.rig.made.state}/output").glob(f"*-apply-{phase}.out")
    printed = [line for line in path.read_text().splitlines() if line]
    shown = re.findall(rf"^{host} +\| (.+)$", text, re.M)
    begin = shown.index(printed[0])
    own = [line for line in shown[begin:] if "[unreachable]" not in line]
    assert len(printed) > 3 and own[: len(printed)] == printed


@pytest.mark.slow
def test_move_survives_a_network_outage(tmp_path: Path) -> None:
    with jump(scenario(tmp_path, hosts(3), ca_pem()), "3.5", tmp_path / "keys", wide=True) as j:
        j.rig.prepare_all()
        with j.rig.writer() as writer:
            running = j.start("apply", "--yes", *only_step(step_number(j.rig.made, "master1", "move")))
            j.until(running, SWAP)
            j.rig.lab.cut("jump")
            j.until(running, "[unreachable]")
            j.rig.lab.reconnect("jump")
            ran = running.wait(300)
        assert ran.exit == 0, ran.text
        assert_output_shown_once(j, "master1", "move", ran.text)
        j.rig.verify("master1", "move")
        assert writer.lost() == []


@pytest.mark.slow
def test_restore_survives_a_network_outage(tmp_path: Path) -> None:
    made = scenario(tmp_path, hosts(2), ca_pem(), version="3.5", method="restore")
    with jump(made, "3.5", tmp_path / "keys", ADMIN, wide=True) as j:
        put = j.rig["master1"].etcdctl("put", "kept", "whole")
        assert put.exit == 0, put.text
        line = next(n.line for n in made.change.order if n.phase == "restore")
        running = j.start("apply", "--yes", "--to", str(line))
        with people(j.rig, running):
            j.until(running, "| apply restore on master1")
        j.rig.lab.cut("jump")
        j.until(running, "[unreachable]")
        j.rig.lab.reconnect("jump")
        ran = running.wait(300)
        assert ran.exit == 0, ran.text
        assert_output_shown_once(j, "master1", "restore", ran.text)
        running = j.start("apply", "--yes")
        with people(j.rig, running):
            ran = running.wait(300)
        assert ran.exit == 0, ran.text
        j.rig.lab.wait_healthy()
        assert j.rig["master2"].etcdctl("get", "kept").out.split() == ["kept", "whole"]


@pytest.mark.slow
def test_a_change_survives_killed_connections_and_the_removal_of_their_address(tmp_path: Path) -> None:
    with jump(scenario(tmp_path, hosts(3), ca_pem()), "3.5", tmp_path / "keys", wide=True) as j:
        j.rig.prepare_all()
        first, last = (str(step_number(j.rig.made, "master1", phase)) for phase in ("move", "release"))
        running = j.start("apply", "--yes", "--from", first, "--to", last)
        j.until(running, SWAP)
        for pid in j.connections("master1"):
            kill(pid)
        j.until(running, "| ==> Start the control plane")
        j.rig.remove_old("master1")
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
    with jump(scenario(tmp_path, hosts(3), ca_pem()), "3.4", tmp_path / "keys", ADMIN, wide=True) as j:
        j.rig.prepare_all()
        running = j.start("apply", "--yes", *only_step(step_number(j.rig.made, "master1", "move")))
        j.until(running, SWAP)
        running.kill_all(signal.SIGKILL)
        again = j.run("apply", "--yes", *only_step(step_number(j.rig.made, "master1", "move")))
        assert re.findall(r"\|     # .*", again.text) == [], "the first run has completed the phase"
        j.rig.verify("master1", "move")


def test_a_second_run_sh_waits_for_the_lock_of_the_runbook(tmp_path: Path) -> None:
    with jump(scenario(tmp_path, hosts(1), ca_pem()), "3.5", tmp_path / "keys") as j:
        j.run("apply", "--yes", "--to", str(step_number(j.rig.made, "master1", "prepare")))
        first = j.rig["master1"].start(["flock", f"{j.rig.made.state}/lock", "sleep", "25"])
        second = j.start("apply", "--yes", "--from", "1", "--to", "1")
        j.until(second, "[locked]")
        assert re.search(r"apply prepare.* 20\d\d-.*\[locked\]", second.text)
        assert first.wait(120).exit == 0, first.text
        assert second.wait(120).exit == 0, second.text


def test_host_keys_names_and_sudo_are_checked_before_anything_is_copied(tmp_path: Path) -> None:
    made = scenario(tmp_path, hosts(1), ca_pem())
    with jump(made, "3.5", tmp_path / "keys", ADMIN) as j:
        j.know({})
        ran = j.run("apply", "--yes", expect=255)
        assert error_code(ran) == "host-key-unknown" and "ssh-keyscan 192.168.100.10 " in ran.text
        key(j.keys, "other")
        j.know({"192.168.100.10": "other"})
        j.host.write_text("/root/.ssh/config", f"User {ADMIN}\nStrictHostKeyChecking no\n", 0o600)
        ran = j.run("apply", "--yes", expect=4)
        assert error_code(ran) == "host-key-changed" and "| 192.168.100.10: " in ran.text
        j.know({"192.168.100.10": "master1"})
        j.rig["master1"].write_text("/etc/sudoers", "root ALL=(ALL) ALL\n", 0o440)
        ran = j.run("apply", "--yes", expect=2)
        assert error_code(ran) == "not-root"
        j.rig["master1"].write_text(f"/etc/ssh/keys/{ADMIN}", "")
        assert "Permission denied" in j.run("apply", "--yes", expect=255).text
        j.rig["master1"].run_or_fail(["test", "!", "-e", "/var/lib/etcd-renumber"])


def test_the_known_key_is_accepted_on_the_new_address_with_another_port_and_a_quiet_ssh(tmp_path: Path) -> None:
    with jump(scenario(tmp_path, hosts(1), ca_pem()), "3.5", tmp_path / "keys") as j:
        host = j.rig["master1"]
        host.start(["/usr/sbin/sshd", "-D", "-e", "-f", "/etc/ssh/sshd_config", "-p", "2222"])
        host.wait_for(lambda: ":2222 " in host.run_or_fail(["ss", "-Htln"]), 10, "sshd listens on port 2222")
        j.host.write_text("/root/.ssh/config", "Port 2222\nLogLevel QUIET\n", 0o600)
        j.know({"[192.168.100.10]:2222": "master1"})
        j.rig.add_new("master1")
        j.rig.remove_old("master1")
        assert "[no-runbook]" in j.run("status").text


@pytest.mark.slow
def test_of_several_addresses_the_first_with_the_right_etcd_is_taken(tmp_path: Path) -> None:
    """The targets are a name that does not resolve, the other member's host, and the right host."""
    ssh = {"master1": ["nowhere.invalid", "192.168.100.11", "root@192.168.100.10"], "master2": "192.168.100.11"}
    made = scenario(tmp_path, hosts(2), ca_pem(), ssh=ssh)
    with jump(made, "3.5", tmp_path / "keys", wide=True) as j:
        text = re.sub(" +", " ", j.run("apply", "--yes", "--to", "2").text)
        assert "master1 | answers on root@192.168.100.10" in text and "master2 | answers on 192.168.100.11" in text
        j.rig.remove_old("master1")
        ran = j.run("apply", "--yes", expect=4)
        assert error_code(ran) == "wrong-host" and "192.168.100.11: this is not master1" in ran.text
        assert "root@192.168.100.10: ssh: connect" in ran.text


@pytest.mark.slow
def test_a_change_runs_through_a_custom_transport(tmp_path: Path) -> None:
    made = scenario(tmp_path, hosts(2), ca_pem())
    with SimulatedChange(made, "3.5", wide=True) as rig:
        pids = " ".join(str(rig[m.name].namespaces.pid) for m in made.members)
        env = {**os.environ, "ETCD_RENUMBER_SSH": f"bash {ENTER}", "BED": pids}
        running = start(["bash", str(made.folder / "run.sh"), "apply", "--yes"], env=env)
        with people(rig, running):
            ran = running.wait(460)
        assert ran.exit == 0, ran.text
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")
