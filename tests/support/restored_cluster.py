"""Checks the state of a simulated cluster after the method `restore`."""

from __future__ import annotations

from harness.simulated_change import SimulatedChange

DATA = "/var/lib/etcd"


def assert_restored(rig: SimulatedChange, before: dict[str, str], cluster: str) -> None:
    """Check that all members are healthy on their new client and peer URLs, with new member and cluster IDs."""
    rig.lab.wait_healthy()
    for member in rig.made.members:
        after = rig.members(member.name)
        assert {n: m[1:] for n, m in after.items()} == rig.urls("new")
        assert not {m[0] for m in after.values()} & set(before.values())
        assert rig.cluster_id(member.name) != cluster
        assert rig[member.name].processes("kube-apiserver")
    assert rig.old_connections() == []
