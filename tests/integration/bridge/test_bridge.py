"""The method `bridge`: every address has changed and etcd is down. NAT revives it, then each member moves."""

from __future__ import annotations

import random
import time
from pathlib import Path

import pytest

from harness.kills import kill_at_every_command
from harness.scenario import hosts, make_scenario, manifests, render_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import (
    NO_NFT,
    SAME_SUBNET,
    V6,
    Topology,
    across_router,
    track_connections,
    without_programs,
    without_socket_destroy,
)

TOPOLOGIES = {
    "3.7, IPv6": Topology("3.7", V6, bits=64),
    "3.3, only iptables, connections that cannot be closed": Topology(
        "3.3", setup=(NO_NFT, track_connections, without_socket_destroy)
    ),
    "3.4, a router, only nft": Topology(
        "3.4", setup=(track_connections, without_programs("iptables")), options=across_router(hosts(3))
    ),
    "3.6, one host that has not changed, in one subnet": Topology(
        "3.6", hosts(3, new=SAME_SUBNET), unchanged_host="master3"
    ),
}
# Prints the routes, nftables tables and addresses on lo that reconnect.sh has left behind.
LIST_RECONNECT_STATE = r"""ip route show proto 148; ip -6 route show proto 148; nft list tables | grep etcd_
ip -o address show dev lo | grep -v ' 127.0.0.1/8 \| ::1/128 '; true"""


def assert_bridge_completes(directory: Path, topology: Topology, *, check_idempotence: bool = False) -> None:
    """Crash the cluster under load, change its addresses, run the whole plan and check the cluster afterwards."""
    scenario = make_scenario(directory, topology.members, ca_pem(), topology.version, method="bridge")
    with SimulatedChange(scenario, topology.version, bits=topology.bits, **topology.options) as simulation:  # type: ignore[arg-type]
        for prepare in topology.setup:
            prepare(simulation)
        before, cluster_id = simulation.members("master1"), simulation.cluster_id("master1")
        with simulation.writer() as writer:
            writer.wait_for(60)
            time.sleep(random.random())
            simulation.crash_all(topology.unchanged_host)
            simulation.run_plan(until="master1 move")
            if topology.unchanged_host:
                simulation.run_plan(start="master1 move", until=f"{topology.unchanged_host} move")
                simulation.add_new(topology.unchanged_host)
                simulation.apply(topology.unchanged_host, "move")
                simulation.remove_old(topology.unchanged_host)
            moves_started = time.monotonic()
            simulation.run_plan(
                start=f"{topology.unchanged_host} release" if topology.unchanged_host else "master1 move"
            )
        for host in before:
            after = simulation.members(host)
            assert {name: row[1:] for name, row in after.items()} == simulation.urls("new")
            assert {name: row[0] for name, row in after.items()} == {name: row[0] for name, row in before.items()}
            assert simulation[host].run_or_fail(["bash", "-c", LIST_RECONNECT_STATE]) == ""
        assert simulation.cluster_id(scenario.members[-1].name) == cluster_id
        assert len(writer.acked) > 100 and writer.lost() == []
        # Some kernels cannot close connections, so these may remain for a while.
        simulation["master1"].wait_for(
            lambda: simulation.old_connections() == [], 30, "etcd has no connection to an old address"
        )
        print(f"etcd {topology.version}: largest gap from the first move on {writer.largest_gap(moves_started):.3f} s")
        if check_idempotence:
            simulation.assert_idempotent()


@pytest.mark.smoke
def test_a_bridge_completes_and_can_be_repeated(tmp_path: Path) -> None:
    assert_bridge_completes(tmp_path, Topology("3.5"), check_idempotence=True)


@pytest.mark.slow
@pytest.mark.parametrize("name", TOPOLOGIES)
def test_a_bridge_completes_in_other_topologies(name: str, tmp_path: Path) -> None:
    assert_bridge_completes(tmp_path, TOPOLOGIES[name])


# Removes the rules, routes and addresses that do not survive a reboot.
RESET_NETWORK_STATE = (
    "nft flush ruleset; ip route flush proto 147; ip route flush proto 148; "
    "ip address flush dev lo to 192.168.0.0/16; true"
)
MANIFESTS = "/etc/kubernetes/manifests"


@pytest.mark.slow
def test_only_reconnect_is_repeated_after_a_reboot(tmp_path: Path) -> None:
    """Reboot a host that has moved and one that has not. The earlier names of the phases still work."""
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="bridge")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.crash_all()
        simulation.run_plan(until="master1 release")
        assert "bash runbook.sh apply move" in simulation.status("master2"), (
            "the next step must follow from the host's journal"
        )
        for name in ("master1", "master2"):
            simulation[name].stop_kubelet()
            simulation[name].kill_etcd()
            simulation[name].run_or_fail(["bash", "-c", RESET_NETWORK_STATE])
            simulation[name].start_kubelet()
        for name in ("master1", "master2"):
            simulation.apply(name, "readdress")
        simulation.lab.wait_healthy(60)
        simulation.apply("master1", "unbridge")
        simulation.apply("master2", "settle")
        simulation.undo("master2", "move")
        simulation.run_plan(start="master2 move")
        assert {name: row[1:] for name, row in simulation.members("master1").items()} == simulation.urls("new")


@pytest.mark.slow
def test_a_host_that_has_not_moved_is_reconnected_despite_its_arp_cache(tmp_path: Path) -> None:
    """The host seems to be connected, but is not.

    Its ARP cache still reaches the old addresses of the others. Their connections look established, although its etcd
    rejects them.
    """
    scenario = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem(), "3.5", method="bridge")
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.crash_all("master3")
        simulation.run_plan(until="master3 reconnect")
        master3 = simulation["master3"]
        master3.wait_for(lambda: ":2380 " in master3.run_or_fail(["ss", "-Hltn"]), 60, "etcd listens")
        for member in scenario.members[:2]:
            mac = simulation[member.name].run_or_fail(["cat", "/sys/class/net/eth0/address"]).strip()
            master3.run_or_fail(
                ["ip", "neigh", "replace", member.old, "lladdr", mac, "dev", "eth0", "nud", "reachable"]
            )
            simulation[member.name].start(["bash", "-c", "while cat </dev/tcp/192.168.100.12/2380; do :; done"])
        simulation.lab.wait_healthy(60)
        assert "# bash /root/change/reconnect.sh on" in simulation.apply("master3", "reconnect").text
        simulation.apply("master1", "preflight")


@pytest.mark.slow
def test_each_phase_resumes_after_a_kill_at_every_command(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="bridge")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.crash_all()
        simulation.run_plan(until="master1 move")
        with simulation.writer() as writer:
            for verb, phase, min_kills in (
                ("apply", "move", 25), ("undo", "move", 25), ("apply", "move", 25), ("apply", "release", 0)
            ):  # fmt: skip
                assert kill_at_every_command(simulation, "master1", verb, phase)[0] >= min_kills
            simulation.run_plan(start="master2 move", until="master1 finish")
            assert kill_at_every_command(simulation, "master1", "apply", "finish")[0] >= 1
            simulation.run_plan(start="master2 finish")
        assert writer.lost() == [] and simulation.old_connections() == []


@pytest.mark.slow
def test_manifests_that_were_edited_on_every_host_are_bridged(tmp_path: Path) -> None:
    """As after sed over /etc/kubernetes, the facts have the new addresses and etcd's member list has the old ones."""
    members = hosts(3)
    old_facts = {member.name: manifests(member, members, version="3.5") for member in members}
    new_facts = {
        name: {file: text.replace("192.168.100.", "192.168.110.") for file, text in files.items()}
        for name, files in old_facts.items()
    }
    scenario = render_scenario(tmp_path, members, new_facts, ca_pem(), method="bridge")
    scenario.facts = old_facts  # The cluster bootstraps from these files.
    with SimulatedChange(scenario, "3.5") as simulation:
        with simulation.writer() as writer:
            writer.wait_for(60)
            simulation.crash_all()
            for name, files in new_facts.items():
                for file, text in files.items():
                    simulation[name].write_text(f"{MANIFESTS}/{file}", text, 0o600)
            simulation.run_plan()
        assert {name: row[1:] for name, row in simulation.members("master1").items()} == simulation.urls("new")
        assert writer.lost() == [] and simulation.old_connections() == []
