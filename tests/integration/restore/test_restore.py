"""`restore` starts a new cluster on the new addresses from one database, and keeps every acknowledged write."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import SAME_SUBNET, STAYS, Topology
from tests.support.restored_cluster import DATA, assert_restored

OWNER = "1234:1234"


def mount_data_directory(simulation: SimulatedChange) -> None:
    """Make the data directory a mount point that belongs to another user. It cannot be renamed or removed then."""
    for member in simulation.scenario.members:
        host = simulation[member.name]
        simulation.bootstrap_watcher.exempt_hosts.add(member.name)
        host.down()
        host.run_or_fail(["bash", "-c", f"mv {DATA} /root/was; mkdir {DATA}; mount -t tmpfs -o mode=700 tmpfs {DATA}"])
        host.run_or_fail(["bash", "-c", f"cp -a /root/was/. {DATA}/; rm -rf /root/was; chown -R {OWNER} {DATA}"])
        host.up()
    simulation.lab.wait_healthy()
    simulation.bootstrap_watcher.exempt_hosts.clear()


TOPOLOGIES = {
    "3.5": Topology("3.5", setup=()),
    "3.3, data on a separate disk with another owner": Topology("3.3", setup=(mount_data_directory,)),
    "3.7, a member that stays": Topology("3.7", [*hosts(2, new=SAME_SUBNET), STAYS], setup=()),
}


@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=pytest.mark.smoke if name == "3.5" else pytest.mark.slow) for name in TOPOLOGIES],
)
def test_every_write_acknowledged_before_the_last_etcd_stops_is_kept(name: str, tmp_path: Path) -> None:
    topology = TOPOLOGIES[name]
    scenario = make_scenario(tmp_path, topology.members, ca_pem(), topology.version, method="restore")
    with SimulatedChange(scenario, topology.version, bits=topology.bits, wide_certificates=name != "3.5") as simulation:
        for prepare in topology.setup:
            prepare(simulation)
        member_ids, cluster_id = simulation.ids("master1"), simulation.cluster_id("master1")
        simulation.run_plan(until="master1 quiesce")
        with simulation.writer(16, 300) as writer:
            writer.wait_for(200)
            simulation.run_plan(start="master1 quiesce", until="master1 restore")
        print(
            {host: snapshot.revision for host, snapshot in simulation.snapshots.items()},
            len(writer.acked),
            "acknowledged",
        )
        simulation.run_plan(start="master1 restore")
        assert writer.lost() == []
        assert_restored(simulation, member_ids, cluster_id)
        for member in scenario.members:
            old_database = simulation[member.name].run_or_fail(
                ["bash", "-c", f"ls {DATA}/.etcd-renumber-*/old-*/snap/db"]
            )
            assert old_database, "the old data must be kept"
            owner = simulation[member.name].run_or_fail(["stat", "-c", "%u:%g %a", f"{DATA}/member"]).strip()
            assert owner == (f"{OWNER} 700" if topology.setup else "0:0 700")
        if name == "3.5":
            simulation.assert_idempotent()
