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
    STAYS,
    V6,
    Topology,
    across_router,
    track_connections,
    with_management_network,
    without_programs,
    without_socket_destroy,
)

SHAPES = {
    "3.7, IPv6": Topology("3.7", V6, bits=64),
    "3.3, iptables alone, connections that cannot be closed": Topology(
        "3.3", setup=(NO_NFT, track_connections, without_socket_destroy)
    ),
    "3.4, a router, nft alone": Topology(
        "3.4", setup=(track_connections, without_programs("iptables")), options=across_router(hosts(3))
    ),
    "3.6, one host that has not changed, in one subnet": Topology(
        "3.6", hosts(3, new=SAME_SUBNET), unchanged_host="master3"
    ),
    "a default route elsewhere": Topology("3.5", options=with_management_network(hosts(3))),
    "nothing that tracks connections": Topology("3.5", setup=()),
    "five members": Topology("3.5", hosts(5)),
    "two members": Topology("3.5", hosts(2)),
    "one member": Topology("3.5", hosts(1)),
    "IPv6 and iptables": Topology("3.5", V6, (NO_NFT, track_connections), bits=64),
    "a member that stays": Topology("3.5", [*hosts(2, new=SAME_SUBNET), STAYS]),
}
LEFT = r"""ip route show proto 148; ip -6 route show proto 148; nft list tables | grep etcd_
ip -o address show dev lo | grep -v ' 127.0.0.1/8 \| ::1/128 '; true"""


def carried_out(tmp: Path, shape: Topology, *, again: bool = False) -> None:
    made = make_scenario(tmp, shape.members, ca_pem(), shape.version, method="bridge")
    with SimulatedChange(made, shape.version, bits=shape.bits, **shape.options) as rig:  # type: ignore[arg-type]
        for prepare in shape.setup:
            prepare(rig)
        before, cluster = rig.members("master1"), rig.cluster_id("master1")
        with rig.writer() as writer:
            writer.wait_for(60)
            time.sleep(random.random())
            rig.crash_all(shape.unchanged_host)
            rig.run_plan(until="master1 move")
            if shape.unchanged_host:
                rig.run_plan(start="master1 move", until=f"{shape.unchanged_host} move")
                rig.add_new(shape.unchanged_host)
                rig.apply(shape.unchanged_host, "move")
                rig.remove_old(shape.unchanged_host)
            moving = time.monotonic()
            rig.run_plan(start=f"{shape.unchanged_host} release" if shape.unchanged_host else "master1 move")
        for name in before:
            after = rig.members(name)
            assert {n: m[1:] for n, m in after.items()} == rig.urls("new")
            assert {n: m[0] for n, m in after.items()} == {n: m[0] for n, m in before.items()}
            assert rig[name].run_or_fail(["bash", "-c", LEFT]) == ""
        assert rig.cluster_id(made.members[-1].name) == cluster
        assert len(writer.acked) > 100 and writer.lost() == []
        rig["master1"].wait_for(
            lambda: rig.old_connections() == [], 30, "etcd calls no old address"
        )  # some kernels close none
        print(f"etcd {shape.version}: largest gap from the first move on {writer.largest_gap(moving):.3f} s")
        if again:
            rig.assert_idempotent()


@pytest.mark.smoke
def test_a_bridge_completes_and_can_be_repeated(tmp_path: Path) -> None:
    carried_out(tmp_path, Topology("3.5"), again=True)


@pytest.mark.slow
@pytest.mark.parametrize("name", SHAPES)
def test_a_bridge_completes_in_other_topologies(name: str, tmp_path: Path) -> None:
    carried_out(tmp_path, SHAPES[name])


A_REBOOT = "nft flush ruleset; ip route flush proto 147; ip route flush proto 148; ip address flush dev lo to 192.168.0.0/16; true"
MANIFESTS = "/etc/kubernetes/manifests"


@pytest.mark.slow
def test_only_reconnect_is_repeated_after_a_reboot(tmp_path: Path) -> None:
    """Reboot a host that has moved and one that has not. The earlier names of the phases still work."""
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="bridge"), "3.5", wide_certificates=True
    ) as rig:
        rig.crash_all()
        rig.run_plan(until="master1 release")
        assert "bash runbook.sh apply move" in rig.status("master2"), "the next step according to its own journal"
        for name in ("master1", "master2"):
            rig[name].stop_kubelet()
            rig[name].kill_etcd()
            rig[name].run_or_fail(["bash", "-c", A_REBOOT])
            rig[name].start_kubelet()
        for name in ("master1", "master2"):
            rig.apply(name, "readdress")
        rig.lab.wait_healthy(60)
        rig.apply("master1", "unbridge")
        rig.apply("master2", "settle")
        rig.undo("master2", "move")
        rig.run_plan(start="master2 move")
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")


@pytest.mark.slow
def test_a_single_host_that_changed_its_address_rejoins(tmp_path: Path) -> None:
    """The others have quorum, so the method is `rolling`.

    The runbook names the command that helps, and then continues.
    """
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem(), "3.5"), "3.5", wide_certificates=True
    ) as rig:
        rig["master3"].kill_etcd()
        rig.remove_old("master3")
        rig.add_new("master3")
        for name in ("master1", "master3"):
            said = rig.apply(name, "preflight", expect=3).text
            assert "192.168.100.12" in said and "bash reconnect.sh on" in said
        for name in rig.lab.hosts:
            rig[name].run_or_fail(["bash", "/root/change/reconnect.sh", "on"])
        rig.lab.wait_healthy(60)
        with rig.writer() as writer:
            rig.run_plan()
        assert writer.lost() == []
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")
        assert rig["master3"].run_or_fail(["bash", "-c", LEFT]) == ""


def test_a_host_that_has_not_moved_is_reconnected_despite_its_arp_cache(tmp_path: Path) -> None:
    """The host seems to be connected, but is not.

    Its ARP cache still reaches the old addresses of the others. Their connections look established, although its etcd
    rejects them.
    """
    made = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem(), "3.5", method="bridge")
    with SimulatedChange(made, "3.5") as rig:
        rig.crash_all("master3")
        rig.run_plan(until="master3 reconnect")
        three = rig["master3"]
        three.wait_for(lambda: ":2380 " in three.run_or_fail(["ss", "-Hltn"]), 60, "its etcd listens")
        for member in made.members[:2]:
            mac = rig[member.name].run_or_fail(["cat", "/sys/class/net/eth0/address"]).strip()
            three.run_or_fail(["ip", "neigh", "replace", member.old, "lladdr", mac, "dev", "eth0", "nud", "reachable"])
            rig[member.name].start(["bash", "-c", "while cat </dev/tcp/192.168.100.12/2380; do :; done"])
        rig.lab.wait_healthy(60)
        assert "# bash /root/change/reconnect.sh on" in rig.apply("master3", "reconnect").text
        rig.apply("master1", "preflight")


@pytest.mark.slow
def test_each_phase_resumes_after_a_kill_at_every_command(tmp_path: Path) -> None:
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="bridge"), "3.5", wide_certificates=True
    ) as rig:
        rig.crash_all()
        rig.run_plan(until="master1 move")
        with rig.writer() as writer:
            for verb, phase, least in (
                ("apply", "move", 25), ("undo", "move", 25), ("apply", "move", 25), ("apply", "release", 0)
            ):  # fmt: skip
                assert kill_at_every_command(rig, "master1", verb, phase)[0] >= least
            rig.run_plan(start="master2 move", until="master1 finish")
            assert kill_at_every_command(rig, "master1", "apply", "finish")[0] >= 1
            rig.run_plan(start="master2 finish")
        assert writer.lost() == [] and rig.old_connections() == []


@pytest.mark.slow
def test_manifests_that_were_edited_on_every_host_are_bridged(tmp_path: Path) -> None:
    """As after sed over /etc/kubernetes, the facts have the new addresses and etcd's member list has the old ones."""
    members = hosts(3)
    old = {m.name: manifests(m, members, version="3.5") for m in members}
    new = {n: {f: t.replace("192.168.100.", "192.168.110.") for f, t in of.items()} for n, of in old.items()}
    made = render_scenario(tmp_path, members, new, ca_pem(), method="bridge")
    made.facts = old  # with them the cluster is founded
    with SimulatedChange(made, "3.5") as rig:
        with rig.writer() as writer:
            writer.wait_for(60)
            rig.crash_all()
            for name, of in new.items():
                for file, text in of.items():
                    rig[name].write_text(f"{MANIFESTS}/{file}", text, 0o600)
            rig.run_plan()
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")
        assert writer.lost() == [] and rig.old_connections() == []
