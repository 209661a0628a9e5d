"""A restore and its rollback on real etcd, with the write-ahead log in different directories."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.scenario import hosts, manifests, render_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.restored_cluster import assert_restored


@pytest.mark.slow
def test_a_restore_and_its_rollback_on_real_etcd(tmp_path: Path) -> None:
    """The log is beside the data, inside `member`, and in its default place."""
    members = hosts(3)
    wal_dirs = ("/var/lib/etcd/wal", "/var/lib/etcd/member/log", "/var/lib/etcd/member/wal")
    facts = {
        member.name: manifests(member, members, (f"--wal-dir={wal_dir}",), "3.5")
        for member, wal_dir in zip(members, wal_dirs, strict=True)
    }
    scenario = render_scenario(tmp_path, members, facts, ca_pem(), method="restore")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        member_ids, cluster_id = simulation.ids("master1"), simulation.cluster_id("master1")
        with simulation.writer() as writer:
            writer.wait_for(60)
        simulation.run_plan(until="master1 reopen")
        for member in members:
            simulation.undo(member.name, "restore")
            simulation.remove_new(member.name)
            simulation.add_old(member.name)
        for member in members:
            simulation.undo(member.name, "quiesce")
        simulation.lab.wait_healthy()
        assert simulation.ids("master1") == member_ids and writer.lost() == []
        simulation.run_plan(start="master1 quiesce")
        assert_restored(simulation, member_ids, cluster_id)
        assert writer.lost() == []
