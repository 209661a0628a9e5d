"""Complete changes under load in other topologies. Member IDs stay, no write is lost and no old address remains."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.lab.host_spec import HostSpec, Nic
from harness.scenario import Host, hosts, make_scenario, manifests, render_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import SAME_SUBNET, add_route_to_new_network

ROUTER = HostSpec(
    "router", addresses=("192.168.100.1/24",), extra_nics=(Nic("new", ("192.168.110.1/24",)),), forwards=True
)


@dataclass(frozen=True)
class Shape:
    """A cluster and its network. `before` prepares the network, as its administrators would."""

    version: str
    members: list[Host]
    mapping: Mapping[str, object] = field(default_factory=dict)
    bits: int = 24
    before: Callable[[SimulatedChange], None] = lambda rig: None
    routed: bool = False
    wide: bool = True


def promote(rig: SimulatedChange) -> None:
    for member in rig.scenario.members:
        for device in ("all", "eth0"):
            rig[member.name].sysctl(f"net.ipv4.conf.{device}.promote_secondaries", "1")


STAYS = [*hosts(2), Host("master3", "192.168.100.12", "192.168.100.12")]
SHAPES = {
    "one member": Shape("3.4", hosts(1)),
}
MORE = {
    "three, never both addresses": Shape("3.5", hosts(3, new=SAME_SUBNET), {"addresses": "replace"}),
    "two members": Shape("3.3", hosts(2), wide=False),
    "three, one of them stays": Shape("3.5", STAYS, before=add_route_to_new_network),
    "three, one of them keeps its old address beside": Shape("3.6", hosts(3), {"old_stays": ["master2"]}),
    "three in one subnet, old and new": Shape("3.5", hosts(3, new=SAME_SUBNET)),
    "three across a router": Shape("3.4", hosts(3), routed=True),
    "one member, never both addresses": Shape("3.3", hosts(1), {"addresses": "replace"}),
    "five members": Shape("3.5", hosts(5)),
    "five members on 3.3": Shape("3.3", hosts(5)),
    "two members, never both addresses": Shape("3.4", hosts(2, new=SAME_SUBNET), {"addresses": "replace"}),
    "three in one subnet on 3.4": Shape("3.4", hosts(3, new=SAME_SUBNET)),
    "three on IPv6": Shape("3.4", hosts(3, "fd00:a::{}", "fd00:b::{}"), bits=64, wide=False),
    "three on IPv6 and 3.3": Shape("3.3", hosts(3, "fd00:a::{}", "fd00:b::{}"), bits=64),
}


def carried_out(tmp: Path, shape: Shape) -> None:
    made = make_scenario(tmp, shape.members, ca_pem(), **shape.mapping)
    with SimulatedChange(made, shape.version, bits=shape.bits, wide_certificates=shape.wide, **network(shape)) as rig:  # type: ignore[arg-type]
        shape.before(rig)
        first = made.members[0].name
        before, cluster = rig.members(first), rig.cluster_id(first)
        with rig.writer() as writer:
            rig.run_plan()
        after = rig.members(first)
        assert {n: m[1:] for n, m in after.items()} == rig.urls("new")
        assert {n: m[0] for n, m in after.items()} == {n: m[0] for n, m in before.items()}
        assert rig.cluster_id(first) == cluster
        assert rig.old_connections() == []
        kept = [m.name for m in made.members if not m.stays and rig.has_address(m.name, ip_address(m.old))]
        assert kept == list(shape.mapping.get("old_stays", []))  # type: ignore[call-overload]
        assert writer.acked and writer.lost() == []
        print(f"etcd {shape.version}: largest gap {writer.largest_gap():.3f} s, {len(writer.failed)} failed requests")
        assert printed_commands(rig.apply(first, "move" if not made.members[0].stays else "finish")) == []
        if len(made.members) == 1:
            rig.assert_idempotent()


def network(shape: Shape) -> dict[str, object]:
    """Return the network options. With a router, each host has a second interface and default routes to the router."""
    if not shape.routed:
        return {}
    legs = {m.name: [Nic("wire", (f"{m.old}/24",), "192.168.100.1"), Nic("new")] for m in shape.members}
    return {"nics": legs, "extra_hosts": [ROUTER], "device": "eth1", "gateway": "192.168.110.1"}


@pytest.mark.parametrize("name", SHAPES)
def test_a_change_completes(name: str, tmp_path: Path) -> None:
    carried_out(tmp_path, SHAPES[name])


@pytest.mark.slow
@pytest.mark.parametrize("name", MORE)
def test_a_change_completes_in_further_topologies(name: str, tmp_path: Path) -> None:
    carried_out(tmp_path, MORE[name])


def test_an_old_address_that_stays_must_be_left_by_kubelet_and_by_listeners(tmp_path: Path) -> None:
    with SimulatedChange(
        make_scenario(tmp_path, hosts(1), ca_pem(), old_stays=["master1"]), "3.5", wide_certificates=True
    ) as rig:
        host, file = rig["master1"], "/var/lib/kubelet/kubeadm-flags.env"
        flags = host.read_text(file)
        for address, exit_code in (("0.0.0.0", 3), ("192.168.100.10", 0)):
            host.write_text(file, flags.replace("--node-ip=192.168.100.10", f"--node-ip={address}"))
            host.run_or_fail(["systemctl", "restart", "kubelet"])
            host.wait_for(lambda: bool(host.processes("kubelet")), 30, "kubelet is up")
            assert ("[node-ip-missing]" in rig.apply("master1", "preflight", expect=exit_code).text) == bool(exit_code)
        rig.run_plan(start="master1 prepare", until="master1 release")
        host.run_or_fail(["cp", "/usr/bin/socat", "/root/kube-scheduler"])
        listener = host.start(["/root/kube-scheduler", "TCP-LISTEN:999,bind=192.168.100.10", "PIPE"])
        host.wait_for(lambda: ":999 " in host.run_or_fail(["ss", "-Hltn"]), 10, "it listens")
        assert "[old-listener]" in rig.apply("master1", "release", expect=3).text
        listener.kill_all()
        rig.run_plan(start="master1 release")


def test_probes_may_name_their_port_as_from_kubernetes_1_34_on(tmp_path: Path) -> None:
    files = manifests(hosts(1)[0], hosts(1))
    text = files["kube-scheduler.yaml"].replace("port: 10259", "port: probe-port")
    files["kube-scheduler.yaml"] = text.replace(
        "    image:", "    ports: [{name: probe-port, containerPort: 10259}]\n    image:"
    )
    with SimulatedChange(render_scenario(tmp_path, hosts(1), {"master1": files}, ca_pem()), "3.5") as rig:
        assert "127.0.0.1:10259" in rig["master1"].run_or_fail(["ss", "-Hltn"])
