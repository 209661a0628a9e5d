"""`restore` starts a new cluster on the new addresses from one database, and keeps every acknowledged write."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.scenario import Host, hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import V6, Topology
from tests.support.restored_cluster import DATA, assert_restored

OWNER = "1234:1234"
STAYS = Host("master3", "192.168.100.12", "192.168.100.12")


def mounted(rig: SimulatedChange) -> None:
    """Make the data directory a mount point that belongs to another user. It cannot be renamed or removed then."""
    for member in rig.scenario.members:
        host = rig[member.name]
        rig.bootstrap_watcher.exempt_hosts.add(member.name)
        host.down()
        host.run_or_fail(["bash", "-c", f"mv {DATA} /root/was; mkdir {DATA}; mount -t tmpfs -o mode=700 tmpfs {DATA}"])
        host.run_or_fail(["bash", "-c", f"cp -a /root/was/. {DATA}/; rm -rf /root/was; chown -R {OWNER} {DATA}"])
        host.up()
    rig.lab.wait_healthy()
    rig.bootstrap_watcher.exempt_hosts.clear()


SHAPES = {
    "3.5": Topology("3.5", setup=()),
    "3.3, data on a disk of its own and of another owner": Topology("3.3", setup=(mounted,)),
    "3.4, IPv6": Topology("3.4", V6, bits=64, setup=()),
    "3.6": Topology("3.6", setup=()),
    "3.7, a member that stays": Topology("3.7", [*hosts(2, new="192.168.100.1{}"), STAYS], setup=()),
    "one member": Topology("3.5", hosts(1), setup=()),
    "five members": Topology("3.5", hosts(5), setup=()),
}


@pytest.mark.parametrize(
    "name",
    [pytest.param(n, marks=pytest.mark.smoke if n == "3.5" else pytest.mark.slow) for n in SHAPES],
)
def test_every_write_acknowledged_before_the_last_etcd_stops_is_kept(name: str, tmp_path: Path) -> None:
    shape = SHAPES[name]
    made = make_scenario(tmp_path, shape.members, ca_pem(), shape.version, method="restore")
    with SimulatedChange(made, shape.version, bits=shape.bits, wide_certificates=name != "3.5") as rig:
        for prepare in shape.setup:
            prepare(rig)
        before, cluster = rig.ids("master1"), rig.cluster_id("master1")
        rig.run_plan(until="master1 quiesce")
        with rig.writer(16, 300) as writer:
            writer.wait_for(200)
            rig.run_plan(start="master1 quiesce", until="master1 restore")
        print({name: held[0] for name, held in rig.snapshots.items()}, len(writer.acked), "acknowledged")
        rig.run_plan(start="master1 restore")
        assert writer.lost() == []
        assert_restored(rig, before, cluster)
        for member in made.members:
            old = rig[member.name].run_or_fail(["bash", "-c", f"ls {DATA}/.etcd-renumber-*/old-*/snap/db"])
            assert old, "the old data is kept"
            owner = rig[member.name].run_or_fail(["stat", "-c", "%u:%g %a", f"{DATA}/member"]).strip()
            assert owner == (f"{OWNER} 700" if shape.setup else "0:0 700")
        if name == "3.5":
            rig.assert_idempotent()
