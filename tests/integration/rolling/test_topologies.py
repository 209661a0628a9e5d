"""Complete changes under load in other topologies. Member IDs stay, no write is lost and no old address remains."""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.scenario import Host, hosts, make_scenario, manifests, render_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import SAME_SUBNET, across_router


@dataclass(frozen=True)
class Case:
    """A cluster and its network."""

    version: str
    members: list[Host]
    bits: int = 24
    routed: bool = False
    wide_certificates: bool = True


CASES = {
    "five members on IPv6": Case("3.3", hosts(5, "fd00:a::{}", "fd00:b::{}"), bits=64, wide_certificates=False),
    "three members across a router": Case("3.4", hosts(3), routed=True),
    "two members in one subnet": Case("3.7", hosts(2, new=SAME_SUBNET)),
}


def assert_change_completes(directory: Path, case: Case) -> None:
    """Run the whole plan under load, and check the cluster afterwards."""
    scenario = make_scenario(directory, case.members, ca_pem())
    network = across_router(case.members) if case.routed else {}
    with SimulatedChange(
        scenario,
        case.version,
        bits=case.bits,
        wide_certificates=case.wide_certificates,
        **network,  # type: ignore[arg-type]
    ) as simulation:
        first_host = scenario.members[0].name
        before, cluster_id = simulation.members(first_host), simulation.cluster_id(first_host)
        with simulation.writer() as writer:
            simulation.run_plan()
        after = simulation.members(first_host)
        assert {name: row[1:] for name, row in after.items()} == simulation.urls("new")
        assert {name: row[0] for name, row in after.items()} == {name: row[0] for name, row in before.items()}
        assert simulation.cluster_id(first_host) == cluster_id
        assert simulation.old_connections() == []
        hosts_with_old_address = [
            member.name for member in scenario.members if simulation.has_address(member.name, ip_address(member.old))
        ]
        assert hosts_with_old_address == []
        assert writer.acked and writer.lost() == []
        print(f"etcd {case.version}: largest gap {writer.largest_gap():.3f} s, {len(writer.failed)} failed requests")
        assert printed_commands(simulation.apply(first_host, "move")) == []


@pytest.mark.parametrize("name", CASES)
@pytest.mark.slow
def test_a_change_completes(name: str, tmp_path: Path) -> None:
    assert_change_completes(tmp_path, CASES[name])


def test_kubelet_and_listeners_must_stop_using_an_old_address_that_stays(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1), ca_pem(), old_stays=["master1"])
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        host, file = simulation["master1"], "/var/lib/kubelet/kubeadm-flags.env"
        flags = host.read_text(file)
        for address, status in (("0.0.0.0", 3), ("192.168.100.10", 0)):
            host.write_text(file, flags.replace("--node-ip=192.168.100.10", f"--node-ip={address}"))
            host.run_or_fail(["systemctl", "restart", "kubelet"])
            host.wait_for(lambda: bool(host.processes("kubelet")), 30, "kubelet is up")
            assert ("[node-ip-missing]" in simulation.apply("master1", "preflight", expect=status).text) == bool(status)
        simulation.run_plan(start="master1 prepare", until="master1 release")
        host.run_or_fail(["cp", "/usr/bin/socat", "/root/kube-scheduler"])
        listener = host.start(["/root/kube-scheduler", "TCP-LISTEN:999,bind=192.168.100.10", "PIPE"])
        host.wait_for(lambda: ":999 " in host.run_or_fail(["ss", "-Hltn"]), 10, "the listener has started")
        assert "[old-listener]" in simulation.apply("master1", "release", expect=3).text
        listener.kill_all()
        simulation.run_plan(start="master1 release")


def test_probes_may_use_a_named_port_as_in_kubernetes_1_34(tmp_path: Path) -> None:
    files = manifests(hosts(1)[0], hosts(1))
    text = files["kube-scheduler.yaml"].replace("port: 10259", "port: probe-port")
    files["kube-scheduler.yaml"] = text.replace(
        "    image:", "    ports: [{name: probe-port, containerPort: 10259}]\n    image:"
    )
    scenario = render_scenario(tmp_path, hosts(1), {"master1": files}, ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        assert "127.0.0.1:10259" in simulation["master1"].run_or_fail(["ss", "-Hltn"])
