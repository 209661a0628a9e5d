"""Checks the state of a simulated cluster after the method `restore`."""

from __future__ import annotations

from harness.simulated_change import SimulatedChange

DATA = "/var/lib/etcd"


def assert_restored(simulation: SimulatedChange, old_member_ids: dict[str, str], old_cluster_id: str) -> None:
    """Check that all members are healthy on their new client and peer URLs, with new member and cluster IDs."""
    simulation.lab.wait_healthy()
    for member in simulation.scenario.members:
        after = simulation.members(member.name)
        assert {n: m[1:] for n, m in after.items()} == simulation.urls("new")
        assert not {m[0] for m in after.values()} & set(old_member_ids.values())
        assert simulation.cluster_id(member.name) != old_cluster_id
        assert simulation[member.name].processes("kube-apiserver")
    assert simulation.old_connections() == []
