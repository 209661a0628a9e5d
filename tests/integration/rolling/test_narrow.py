"""A change that ends with `narrow`: the certificates that are served afterwards, refusals, and kills."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.kills import kill_at_every_command
from harness.scenario import Host, hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import STAYS, add_route_to_new_network

MEMBERS = [*hosts(2), STAYS]
PORTS = (2379, 2380, 6443)
CERTIFICATES = ("etcd/server.crt", "etcd/peer.crt", "apiserver.crt")


def served_sans_of(simulation: SimulatedChange, host: str) -> dict[int, str]:
    """Return the SANs of the certificate on each port, as openssl on the host reads them."""
    peer = "/etc/kubernetes/pki/etcd/peer"
    sans = {}
    for port in PORTS:
        client_options = f"-cert {peer}.crt -key {peer}.key" if port != 6443 else ""
        connect = (
            f"openssl s_client -connect {simulation.member(host).new}:{port} {client_options} </dev/null 2>/dev/null"
        )
        sans[port] = simulation[host].run_or_fail(
            ["bash", "-c", f"{connect} | openssl x509 -noout -ext subjectAltName"]
        )
    return sans


def next_step_number_of(simulation: SimulatedChange) -> int:
    """Return the number of the step that the status of master1 prints as the next one."""
    return int(re.findall(r"Next on master1: step (\d+):", simulation.status("master1"))[0])


def simulate_with_narrow(directory: Path, members: list[Host]) -> SimulatedChange:
    return SimulatedChange(
        make_scenario(directory, members, ca_pem(), certificates="narrow"), "3.5", wide_certificates=True
    )


def certificates_of(simulation: SimulatedChange, host: str) -> list[bytes]:
    return [simulation[host].path(f"/etc/kubernetes/pki/{file}").read_bytes() for file in CERTIFICATES]


def private_keys_of(simulation: SimulatedChange, host: str) -> list[bytes]:
    return [
        simulation[host].path(f"/etc/kubernetes/pki/{file}").with_suffix(".key").read_bytes() for file in CERTIFICATES
    ]


@pytest.mark.slow
def test_every_port_serves_new_addresses_only_and_nothing_is_restarted(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, MEMBERS, ca_pem(), certificates="narrow", objects="kubeadm")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        add_route_to_new_network(simulation)
        master1_steps = [step for step in scenario.change.order if step.host == "master1"]
        step_numbers = {
            step.phase: [other.line for other in master1_steps if other.phase == step.phase] for step in master1_steps
        }
        with simulation.writer() as writer:
            simulation.run_plan(until="master1 cluster")
            assert next_step_number_of(simulation) == step_numbers["cluster"][0]
            simulation.run_plan(start="master1 cluster", until="master2 move")
            assert next_step_number_of(simulation) == step_numbers["cluster"][1]
            simulation.run_plan(start="master2 move", until="master1 finish")
            assert next_step_number_of(simulation) == step_numbers["finish"][0]
            result = simulation.apply("master1", "narrow", expect=3)
            assert "[phase-not-completed]" in result.text
            simulation.run_plan(start="master1 finish", until="master1 narrow")
            assert "192.168.100.10" in served_sans_of(simulation, "master1")[6443]
            assert next_step_number_of(simulation) == step_numbers["narrow"][0]
            pids = {member.name: simulation[member.name].etcd_pid() for member in MEMBERS}
            private_keys = private_keys_of(simulation, "master1")
            simulation.run_plan(start="master1 narrow")
        for member in MEMBERS:
            for port, sans in served_sans_of(simulation, member.name).items():
                assert set(re.findall(r"192\.168\.1[01]0\.1[012]", sans)) == {member.new}, (member.name, port)
        assert {member.name: simulation[member.name].etcd_pid() for member in MEMBERS} == pids
        assert private_keys_of(simulation, "master1") == private_keys
        assert (writer.lost(), simulation.old_connections()) == ([], [])
        for member in MEMBERS:
            assert printed_commands(simulation.apply(member.name, "narrow")) == []
        assert "Nothing is left to do on master3." in simulation.status("master3")


@pytest.mark.slow
def test_a_rollback_begins_with_undo_narrow(tmp_path: Path) -> None:
    with simulate_with_narrow(tmp_path, hosts(1)) as simulation:
        simulation.run_plan(until="master1 narrow")
        before = certificates_of(simulation, "master1")
        simulation.add_old("master1")
        assert "[address-still-present]" in simulation.apply("master1", "narrow", expect=3).text
        simulation.remove_old("master1")
        simulation.apply("master1", "narrow")
        simulation.add_old("master1")
        result = simulation.undo("master1", "move", expect=3)
        assert "bash runbook.sh undo narrow" in result.text and printed_commands(result) == []
        simulation.undo("master1", "narrow")
        assert certificates_of(simulation, "master1") == before
        simulation.undo("master1", "move")


@pytest.mark.slow
def test_narrow_resumes_after_a_kill_at_any_command(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1), ca_pem(), certificates="narrow", method="bridge")
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.crash_all()
        simulation.run_plan(until="master1 narrow")
        before = certificates_of(simulation, "master1")
        for verb, min_kills in (("apply", 12), ("undo", 8), ("apply", 12)):
            kills, _ = kill_at_every_command(simulation, "master1", verb, "narrow")
            assert kills >= min_kills and printed_commands(simulation.runbook("master1", verb, "narrow")) == []
            if verb == "undo":
                assert certificates_of(simulation, "master1") == before
            else:
                for port, sans in served_sans_of(simulation, "master1").items():
                    assert "192.168.110.10" in sans and "192.168.100" not in sans, port


@pytest.mark.slow
def test_a_restore_also_ends_with_narrow(tmp_path: Path) -> None:
    scenario = make_scenario(
        tmp_path, hosts(1), ca_pem(), "3.5", method="restore", certificates="narrow", objects="kubeadm"
    )
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.run_plan()
        for port, sans in served_sans_of(simulation, "master1").items():
            assert "192.168.110.10" in sans and "192.168.100" not in sans, port
