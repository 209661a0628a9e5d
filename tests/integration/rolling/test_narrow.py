"""A change that ends with `narrow`: the certificates that are served afterwards, refusals, and kills."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.kills import kill_at_every_command
from harness.scenario import Host, hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import add_route_to_new_network

MEMBERS = [*hosts(2), Host("master3", "192.168.100.12", "192.168.100.12")]
PORTS = (2379, 2380, 6443)
CERTIFICATES = ("etcd/server.crt", "etcd/peer.crt", "apiserver.crt")


def shown(rig: SimulatedChange, host: str) -> dict[int, str]:
    """Return the SANs of the certificate on each port, as openssl on the host reads them."""
    peer = "/etc/kubernetes/pki/etcd/peer"
    found = {}
    for port in PORTS:
        own = f"-cert {peer}.crt -key {peer}.key" if port != 6443 else ""
        ask = f"openssl s_client -connect {rig.member(host).new}:{port} {own} </dev/null 2>/dev/null"
        found[port] = rig[host].run_or_fail(["bash", "-c", f"{ask} | openssl x509 -noout -ext subjectAltName"])
    return found


def next_step(rig: SimulatedChange) -> int:
    return int(re.findall(r"Next on master1: step (\d+):", rig.status("master1"))[0])


def narrowing(tmp: Path, members: list[Host]) -> SimulatedChange:
    return SimulatedChange(make_scenario(tmp, members, ca_pem(), certificates="narrow"), "3.5", wide_certificates=True)


def certificates(rig: SimulatedChange, host: str) -> list[bytes]:
    return [rig[host].path(f"/etc/kubernetes/pki/{c}").read_bytes() for c in CERTIFICATES]


def keys(rig: SimulatedChange, host: str) -> list[bytes]:
    return [rig[host].path(f"/etc/kubernetes/pki/{c}").with_suffix(".key").read_bytes() for c in CERTIFICATES]


@pytest.mark.slow
def test_every_port_shows_new_addresses_only_and_nothing_is_restarted(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, MEMBERS, ca_pem(), certificates="narrow", objects="kubeadm")
    with SimulatedChange(made, "3.5", wide_certificates=True) as rig:
        add_route_to_new_network(rig)
        own = [line for line in made.change.order if line.host == "master1"]
        steps = {line.phase: [other.line for other in own if other.phase == line.phase] for line in own}
        with rig.writer() as writer:
            rig.run_plan(until="master1 cluster")
            assert next_step(rig) == steps["cluster"][0]
            rig.run_plan(start="master1 cluster", until="master2 move")
            assert next_step(rig) == steps["cluster"][1]
            rig.run_plan(start="master2 move", until="master1 finish")
            assert next_step(rig) == steps["finish"][0]
            refused = rig.apply("master1", "narrow", expect=3)
            assert "[phase-not-completed]" in refused.text
            rig.run_plan(start="master1 finish", until="master1 narrow")
            assert "192.168.100.10" in shown(rig, "master1")[6443]
            assert next_step(rig) == steps["narrow"][0]
            pids, secrets = {m.name: rig[m.name].etcd_pid() for m in MEMBERS}, keys(rig, "master1")
            rig.run_plan(start="master1 narrow")
        for member in MEMBERS:
            for port, names in shown(rig, member.name).items():
                assert set(re.findall(r"192\.168\.1[01]0\.1[012]", names)) == {member.new}, (member.name, port)
        assert {m.name: rig[m.name].etcd_pid() for m in MEMBERS} == pids and keys(rig, "master1") == secrets
        assert (writer.lost(), rig.old_connections()) == ([], [])
        for member in MEMBERS:
            assert printed_commands(rig.apply(member.name, "narrow")) == []
        assert "Nothing is left to do on master3." in rig.status("master3")


@pytest.mark.slow
def test_a_rollback_begins_with_undo_narrow(tmp_path: Path) -> None:
    with narrowing(tmp_path, hosts(1)) as rig:
        rig.run_plan(until="master1 narrow")
        before = certificates(rig, "master1")
        rig.add_old("master1")
        assert "[address-still-present]" in rig.apply("master1", "narrow", expect=3).text
        rig.remove_old("master1")
        rig.apply("master1", "narrow")
        rig.add_old("master1")
        said = rig.undo("master1", "move", expect=3)
        assert "bash runbook.sh undo narrow" in said.text and printed_commands(said) == []
        rig.undo("master1", "narrow")
        assert certificates(rig, "master1") == before
        rig.undo("master1", "move")


@pytest.mark.slow
@pytest.mark.parametrize("method", ["rolling", "bridge"])
def test_narrow_resumes_after_a_kill_at_any_command(tmp_path: Path, method: str) -> None:
    made = make_scenario(tmp_path, hosts(1), ca_pem(), certificates="narrow", method=method)
    with SimulatedChange(made, "3.5", wide_certificates=method == "rolling") as rig:
        if method == "bridge":
            rig.crash_all()
        rig.run_plan(until="master1 narrow")
        before = certificates(rig, "master1")
        for verb, least in (("apply", 12), ("undo", 8), ("apply", 12)):
            times, _ = kill_at_every_command(rig, "master1", verb, "narrow")
            assert times >= least and printed_commands(rig.runbook("master1", verb, "narrow")) == []
            if verb == "undo":
                assert certificates(rig, "master1") == before
            else:
                for port, names in shown(rig, "master1").items():
                    assert "192.168.110.10" in names and "192.168.100" not in names, port


@pytest.mark.slow
def test_a_restore_also_ends_with_narrow(tmp_path: Path) -> None:
    with SimulatedChange(
        make_scenario(tmp_path, hosts(1), ca_pem(), "3.5", method="restore", certificates="narrow", objects="kubeadm"),
        "3.5",
        wide_certificates=True,
    ) as rig:
        rig.run_plan()
        for port, names in shown(rig, "master1").items():
            assert "192.168.110.10" in names and "192.168.100" not in names, port
