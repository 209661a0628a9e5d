"""Three control plane nodes are renumbered under load in the order of RUNBOOK.md, on every etcd version."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem


@pytest.mark.parametrize(
    "version",
    [
        pytest.param("3.5", marks=pytest.mark.smoke),
        *(pytest.param(v, marks=pytest.mark.slow) for v in ("3.3", "3.4", "3.6", "3.7")),
    ],
)
def test_three_members_get_new_addresses_and_no_write_is_lost(tmp_path: Path, version: str) -> None:
    made = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(made, version) as rig:
        before, cluster = rig.members("master1"), rig.cluster_id("master1")
        rig["master1"].write_text("/etc/hosts.allow", "ALL: 192.168.100.11\n")
        with rig.writer() as writer:
            rig.run_plan()
        for name in before:
            after = rig.members(name)
            assert {n: m[1:] for n, m in after.items()} == rig.urls("new")
            assert {n: m[0] for n, m in after.items()} == {n: m[0] for n, m in before.items()}
        assert rig.cluster_id("master3") == cluster
        assert len(writer.acked) > 200
        assert writer.lost() == []
        assert rig.old_connections() == []
        print(f"{version}: largest gap {writer.largest_gap():.3f} s, {len(writer.failed)} failed requests")
        seen = rig.status("master1")
        assert "    Firewalls and network policies\n        /etc/hosts.allow:1: 192.168.100.11\n" in seen
        assert "Nothing is left to do on master1." in seen
        if version == "3.6":  # in every run of the tests on one host: test_topologies.py
            rig.assert_idempotent()
