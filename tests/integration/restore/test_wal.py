"""A restore and its rollback on real etcd, with the write-ahead log in different directories."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness import simulated_change
from harness.scenario import hosts, manifests, render_scenario
from tests.support.restored_cluster import assert_restored

# Exits before the command with this number. Waiting for the disk would only make the test slow.


@pytest.mark.slow
def test_a_restore_and_its_rollback_on_real_etcd(tmp_path: Path) -> None:
    """The log is beside the data, inside `member`, and in its default place."""
    members = hosts(3)
    places = ("/var/lib/etcd/wal", "/var/lib/etcd/member/log", "/var/lib/etcd/member/wal")
    facts = {
        member.name: manifests(member, members, (f"--wal-dir={place}",), "3.5")
        for member, place in zip(members, places, strict=True)
    }
    with simulated_change.SimulatedChange(
        render_scenario(tmp_path, members, facts, simulated_change.ca_pem(), method="restore"),
        "3.5",
        wide_certificates=True,
    ) as lab:
        before, cluster = lab.ids("master1"), lab.cluster_id("master1")
        with lab.writer() as writer:
            writer.wait_for(60)
        lab.run_plan(until="master1 reopen")
        for member in members:
            lab.undo(member.name, "restore")
            lab.remove_new(member.name)
            lab.add_old(member.name)
        for member in members:
            lab.undo(member.name, "quiesce")
        lab.lab.wait_healthy()
        assert lab.ids("master1") == before and writer.lost() == []
        lab.run_plan(start="master1 quiesce")
        assert_restored(lab, before, cluster)
        assert writer.lost() == []
