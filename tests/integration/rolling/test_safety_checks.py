"""Faults of a host or a network that a phase must notice, on real etcd."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem

REJECT = ["INPUT", "-d", "192.168.110.10", "-p", "tcp", "--dport", "2380", "-j", "REJECT"]
OWN_ROUTE = "192.168.100.11 dev eth0 scope link mtu 1400"


@pytest.mark.slow
def test_a_taken_address_a_firewall_and_an_existing_route_are_detected(tmp_path: Path) -> None:
    stranger = HostSpec("stranger", addresses=("192.168.100.50/24",))
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", wide_certificates=True, extra_hosts=[stranger]
    ) as rig:
        one = rig["master1"]
        rig["stranger"].add_address("192.168.110.10/24")
        assert "[address-in-use]" in rig.apply("master1", "preflight", expect=3).text
        rig["stranger"].remove_address("192.168.110.10/24")
        for member in rig.planned_members[1:]:
            rig[member.name].run_or_fail(["ip", "neigh", "flush", "to", "192.168.110.10"])
        rig.prepare_all()

        # Connections from the new address pass, but those to it are rejected.
        one.run_or_fail(["iptables", "-A", *REJECT])
        assert re.search("master1 192.168.110.10 port 2380: (refused|filtered)", rig.status("master2"))
        pid = one.etcd_pid()
        ran = rig.apply("master1", "move", expect=5)
        assert "[inbound-blocked]" in ran.text and "[rolled-back]" in ran.text
        assert one.etcd_pid() == pid
        assert {name: member[1:] for name, member in rig.members("master2").items()} == rig.urls("old")
        one.run_or_fail(["iptables", "-D", *REJECT])

        one.run_or_fail(["ip", "route", "add", *OWN_ROUTE.split()])
        rig.apply("master1", "move")
        assert " src 192.168.110.10 " in one.run_or_fail(["ip", "-o", "route", "get", "192.168.100.11"])
        rig.undo("master1", "move")
        assert OWN_ROUTE in one.run_or_fail(["ip", "route", "show", "192.168.100.11"])


@pytest.mark.slow
def test_undo_works_if_the_new_address_has_become_unreachable(tmp_path: Path) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.prepare_all()
        rig.apply("master1", "move")
        rig.hand_leadership_to("master2")
        for name in ("master2", "master3"):
            rig[name].run_or_fail(["iptables", "-A", "INPUT", "-s", "192.168.110.10", "-j", "DROP"])
            rig[name].run(["ss", "-Kt", "dst", "192.168.110.10"])
        rig["master1"].run(["ss", "-Kt", "src", "192.168.110.10", "sport", "=", ":2380"])
        rig.undo("master1", "move")
        assert {name: member[1:] for name, member in rig.members("master2").items()} == rig.urls("old")


@pytest.mark.slow
def test_a_move_continues_if_another_member_fails_while_this_etcd_is_stopped(tmp_path: Path) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.prepare_all()
        assert rig.run_and_kill("master1", "move", before="mv /etc/kubernetes/").exit == 137
        rig["master3"].down()
        rig.apply("master1", "move", expect=3)
        rig.apply("master1", "move", "--without", "master3", "--accept-outage")
        assert rig["master2"].etcdctl("put", "quorum", "again").exit == 0


def test_the_next_member_takes_over_what_a_lost_first_member_would_do(tmp_path: Path) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.hand_leadership_to("master2")
        rig["master1"].down()
        refused = rig.apply("master2", "prepare", expect=3).text
        assert "--without" in refused and "reconnect.sh" not in refused, "it has not lost its address"
        for name in ("master2", "master3"):
            rig.apply(name, "prepare", "--without", "master1")
        snapshots = [rig[name].path(f"{rig.scenario.state}/before.db").exists() for name in ("master2", "master3")]
        assert snapshots == [True, False]
        rig.apply("master2", "check-balancers", "--without", "master1")
        rig.apply("master3", "check-balancers", "--without", "master1", expect=2)


def test_undo_prepare_repairs_a_certificate_with_which_etcd_does_not_answer(tmp_path: Path) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5") as rig:
        one, peer = rig["master1"], "/etc/kubernetes/pki/etcd/peer"
        before = one.read_text(f"{peer}.crt")
        rig.apply("master1", "prepare")
        one.run_or_fail(
            ["openssl", "req", "-x509", "-key", f"{peer}.key", "-subj", "/CN=self-signed", "-out", f"{peer}.crt"]
        )
        rig.undo("master1", "prepare")
        assert one.read_text(f"{peer}.crt") == before


@pytest.mark.parametrize(("new", "status"), [("192.168.110.{}", 3), ("192.168.100.1{}", 0)])
def test_a_default_route_must_not_depend_on_the_old_address(tmp_path: Path, new: str, status: int) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(1, new=new), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.add_new("master1")
        rig["master1"].run_or_fail(["ip", "route", "replace", "default", "via", "192.168.100.1"])
        ran = rig.apply("master1", "check-references", expect=status)
        assert ("[default-route-not-updated]" in ran.text) == bool(status)
        rig["master1"].run_or_fail(["ip", "route", "replace", "default", "via", new.format(1)])
        rig.apply("master1", "check-references")


def test_verify_accepts_a_route_that_finish_has_kept(tmp_path: Path) -> None:
    """Without that route, connections to the load balancer would start from another address of the host."""
    with SimulatedChange(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5", wide_certificates=True) as rig:
        one = rig["master1"]
        rig.run_plan(until="master1 finish")
        one.add_address("10.7.0.10/24")
        one.write_text("/etc/kubernetes/scheduler.conf", "server: https://10.7.0.99:6443\n", 0o600)
        assert "KEPT: " in rig.apply("master1", "finish").text
        rig.verify("master1", "finish")
        assert printed_commands(rig.apply("master1", "finish")) == []


@pytest.mark.slow  # It waits 90 s for kubelet.
def test_release_fails_if_kubelet_does_not_come_back(tmp_path: Path) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5", wide_certificates=True) as rig:
        rig.run_plan(until="master1 release")
        one = rig["master1"]
        # systemd reports a kubelet that crashes at once as active for a moment.
        one.stop_kubelet()
        one.run_or_fail(["cp", "-r", "/usr/local/sbin", "/root/sbin"])
        one.write_text("/root/sbin/systemctl", "#!/bin/sh\necho active\n", 0o755)
        one.run_or_fail(["mount", "--bind", "/root/sbin", "/usr/local/sbin"])
        assert "[kubelet-down]" in rig.apply("master1", "release", expect=5).text
