"""Faults of a host or a network that a phase must notice, on real etcd."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import SAME_SUBNET

REJECT_RULE = ["INPUT", "-d", "192.168.110.10", "-p", "tcp", "--dport", "2380", "-j", "REJECT"]
EXISTING_ROUTE = "192.168.100.11 dev eth0 scope link mtu 1400"


@pytest.mark.slow
def test_a_taken_address_a_firewall_and_an_existing_route_are_detected(tmp_path: Path) -> None:
    other_machine = HostSpec("other-machine", addresses=("192.168.100.50/24",))
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True, extra_hosts=[other_machine]) as simulation:
        master1 = simulation["master1"]
        simulation["other-machine"].add_address("192.168.110.10/24")
        assert "[address-in-use]" in simulation.apply("master1", "preflight", expect=3).text
        simulation["other-machine"].remove_address("192.168.110.10/24")
        for member in simulation.planned_members[1:]:
            simulation[member.name].run_or_fail(["ip", "neigh", "flush", "to", "192.168.110.10"])
        simulation.prepare_all()

        # Connections from the new address pass, but those to it are rejected.
        master1.run_or_fail(["iptables", "-A", *REJECT_RULE])
        assert re.search("master1 192.168.110.10 port 2380: (refused|filtered)", simulation.status("master2"))
        pid = master1.etcd_pid()
        result = simulation.apply("master1", "move", expect=5)
        assert "[inbound-blocked]" in result.text and "[rolled-back]" in result.text
        assert master1.etcd_pid() == pid
        assert {name: member[1:] for name, member in simulation.members("master2").items()} == simulation.urls("old")
        master1.run_or_fail(["iptables", "-D", *REJECT_RULE])

        master1.run_or_fail(["ip", "route", "add", *EXISTING_ROUTE.split()])
        simulation.apply("master1", "move")
        assert " src 192.168.110.10 " in master1.run_or_fail(["ip", "-o", "route", "get", "192.168.100.11"])
        simulation.undo("master1", "move")
        assert EXISTING_ROUTE in master1.run_or_fail(["ip", "route", "show", "192.168.100.11"])


@pytest.mark.slow
def test_undo_works_if_the_new_address_has_become_unreachable(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.prepare_all()
        simulation.apply("master1", "move")
        simulation.hand_leadership_to("master2")
        for name in ("master2", "master3"):
            simulation[name].run_or_fail(["iptables", "-A", "INPUT", "-s", "192.168.110.10", "-j", "DROP"])
            simulation[name].run(["ss", "-Kt", "dst", "192.168.110.10"])
        simulation["master1"].run(["ss", "-Kt", "src", "192.168.110.10", "sport", "=", ":2380"])
        simulation.undo("master1", "move")
        assert {name: member[1:] for name, member in simulation.members("master2").items()} == simulation.urls("old")


@pytest.mark.slow
def test_a_move_continues_if_another_member_fails_while_this_etcd_is_stopped(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.prepare_all()
        assert simulation.run_and_kill("master1", "move", before="mv /etc/kubernetes/").exit == 137
        simulation["master3"].down()
        simulation.apply("master1", "move", expect=3)
        simulation.apply("master1", "move", "--without", "master3", "--accept-outage")
        assert simulation["master2"].etcdctl("put", "quorum", "again").exit == 0


def test_the_next_member_takes_over_the_tasks_of_a_lost_first_member(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.hand_leadership_to("master2")
        simulation["master1"].down()
        output = simulation.apply("master2", "prepare", expect=3).text
        assert "--without" in output and "reconnect.sh" not in output, "master1 is down, but has not lost its address"
        for name in ("master2", "master3"):
            simulation.apply(name, "prepare", "--without", "master1")
        snapshots = [
            simulation[name].path(f"{simulation.scenario.state}/before.db").exists() for name in ("master2", "master3")
        ]
        assert snapshots == [True, False]
        simulation.apply("master2", "check-balancers", "--without", "master1")
        simulation.apply("master3", "check-balancers", "--without", "master1", expect=2)


def test_undo_prepare_repairs_a_certificate_with_which_etcd_does_not_answer(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        master1, peer = simulation["master1"], "/etc/kubernetes/pki/etcd/peer"
        before = master1.read_text(f"{peer}.crt")
        simulation.apply("master1", "prepare")
        master1.run_or_fail(
            ["openssl", "req", "-x509", "-key", f"{peer}.key", "-subj", "/CN=self-signed", "-out", f"{peer}.crt"]
        )
        simulation.undo("master1", "prepare")
        assert master1.read_text(f"{peer}.crt") == before


@pytest.mark.parametrize(("new_pattern", "status"), [("192.168.110.{}", 3), (SAME_SUBNET, 0)])
def test_a_default_route_must_not_depend_on_the_old_address(tmp_path: Path, new_pattern: str, status: int) -> None:
    scenario = make_scenario(tmp_path, hosts(1, new=new_pattern), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.add_new("master1")
        simulation["master1"].run_or_fail(["ip", "route", "replace", "default", "via", "192.168.100.1"])
        result = simulation.apply("master1", "check-references", expect=status)
        assert ("[default-route-not-updated]" in result.text) == bool(status)
        simulation["master1"].run_or_fail(["ip", "route", "replace", "default", "via", new_pattern.format(1)])
        simulation.apply("master1", "check-references")


@pytest.mark.slow
def test_verify_accepts_a_route_that_finish_has_kept(tmp_path: Path) -> None:
    """Without that route, connections to the load balancer would start from another address of the host."""
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        master1 = simulation["master1"]
        simulation.run_plan(until="master1 finish")
        master1.add_address("10.7.0.10/24")
        master1.write_text("/etc/kubernetes/scheduler.conf", "server: https://10.7.0.99:6443\n", 0o600)
        assert "KEPT: " in simulation.apply("master1", "finish").text
        simulation.verify("master1", "finish")
        assert printed_commands(simulation.apply("master1", "finish")) == []


@pytest.mark.slow  # It waits 90 s for kubelet.
def test_release_fails_if_kubelet_does_not_come_back(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.run_plan(until="master1 release")
        master1 = simulation["master1"]
        # systemd reports a kubelet that crashes at once as active for a moment.
        master1.stop_kubelet()
        master1.run_or_fail(["cp", "-r", "/usr/local/sbin", "/root/sbin"])
        master1.write_text("/root/sbin/systemctl", "#!/bin/sh\necho active\n", 0o755)
        master1.run_or_fail(["mount", "--bind", "/root/sbin", "/usr/local/sbin"])
        assert "[kubelet-down]" in simulation.apply("master1", "release", expect=5).text
