"""Three control plane nodes are renumbered under load in the order of RUNBOOK.md."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem


@pytest.mark.parametrize(
    "version", [pytest.param("3.5", marks=pytest.mark.smoke), pytest.param("3.6", marks=pytest.mark.slow)]
)
def test_three_members_get_new_addresses_and_no_write_is_lost(tmp_path: Path, version: str) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, version) as simulation:
        before, cluster_id = simulation.members("master1"), simulation.cluster_id("master1")
        simulation["master1"].write_text("/etc/hosts.allow", "ALL: 192.168.100.11\n")
        with simulation.writer() as writer:
            simulation.run_plan()
        for host in before:
            after = simulation.members(host)
            assert {name: row[1:] for name, row in after.items()} == simulation.urls("new")
            assert {name: row[0] for name, row in after.items()} == {name: row[0] for name, row in before.items()}
        assert simulation.cluster_id("master3") == cluster_id
        assert len(writer.acked) > 200
        assert writer.lost() == []
        assert simulation.old_connections() == []
        print(f"{version}: largest gap {writer.largest_gap():.3f} s, {len(writer.failed)} failed requests")
        status = simulation.status("master1")
        assert "    Firewalls and network policies\n        /etc/hosts.allow:1: 192.168.100.11\n" in status
        assert "Nothing is left to do on master1." in status
        # One version is enough, and `make test` has no time for it.
        if version == "3.6":
            simulation.assert_idempotent()
