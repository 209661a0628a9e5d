"""The phases of `restore` survive a kill and a reboot after every command, and can be rolled back and repeated."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.kills import kill_at_every_command
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.restored_cluster import assert_restored

NAMES = [member.name for member in hosts(3)]
# `apply` of each phase must be killed at least this often.
MIN_KILLS = {"quiesce": 10, "restore": 40, "reopen": 6}


def reboot(simulation: SimulatedChange, host: str) -> None:
    simulation[host].down()
    simulation[host].up()
    if simulation[host].path("/etc/kubernetes/manifests/etcd.yaml").exists():
        # Until etcd runs, `quiesce` exits with status 3.
        simulation[host].wait_for(lambda: simulation[host].etcd_pid(), 60, "etcd runs")


def assert_resumes_after_kills(
    simulation: SimulatedChange, host: str, verb: str, phase: str, min_kills: int = 0
) -> None:
    """Kill a phase at every command until it completes. Reboot the host after each kill."""
    arguments = simulation.prepare_apply(phase, host) if verb == "apply" else (verb, phase)
    after_kill = partial(reboot, simulation, host)
    kills, result = kill_at_every_command(simulation, host, *arguments, after_kill=after_kill)
    print(f"{host} {verb} {phase}: {kills} kills")
    assert kills >= (min_kills or MIN_KILLS[phase] if verb == "apply" else 3)
    if verb == "apply":
        simulation.after_phase(host, phase, result)
    assert printed_commands(simulation.runbook(host, *arguments)) == [], "a completed phase ran commands again"


@pytest.mark.slow
def test_each_phase_resumes_after_a_kill_at_every_command(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), "3.7", method="restore")
    with SimulatedChange(scenario, "3.7", wide_certificates=True) as simulation:
        member_ids, cluster_id = simulation.ids("master1"), simulation.cluster_id("master1")
        simulation.run_plan(until="master1 quiesce")
        for member in simulation.scenario.members:
            assert simulation["master1"].etcdctl("put", f"/registry/masterleases/{member.old}", "an API").exit == 0
        with simulation.writer() as writer:
            writer.wait_for(100)
            assert_resumes_after_kills(simulation, "master1", "apply", "quiesce")
            simulation.run_plan(start="master2 quiesce", until="master3 quiesce")
            assert_resumes_after_kills(simulation, "master3", "apply", "quiesce")
        simulation.run_plan(start="master1 replace", until="master2 restore")
        assert_resumes_after_kills(simulation, "master2", "apply", "restore")
        simulation.run_plan(start="master3 restore", until="master1 reopen")
        assert_resumes_after_kills(simulation, "master2", "undo", "restore")
        # The snapshot is already unpacked, so fewer commands run.
        assert_resumes_after_kills(simulation, "master2", "apply", "restore", min_kills=5)
        assert_resumes_after_kills(simulation, "master1", "apply", "reopen")
        assert (
            simulation["master1"].etcdctl("get", "--prefix", "--keys-only", "/registry/masterleases/").out.strip() == ""
        )
        simulation.run_plan(start="master2 reopen")
        assert writer.lost() == []
        assert_restored(simulation, member_ids, cluster_id)


@pytest.mark.slow
def test_writes_after_a_rollback_survive_the_next_restore(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="restore")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        member_ids, cluster_id = simulation.ids("master1"), simulation.cluster_id("master1")
        with simulation.writer() as first_writer:
            first_writer.wait_for(60)
        simulation.run_plan(until="master1 reopen")
        assert "[later-phase-applied]" in simulation.undo("master1", "quiesce", expect=4).text
        for name in NAMES:
            simulation.undo(name, "restore")
        assert "[address-missing]" in simulation.undo("master1", "quiesce", expect=3).text
        for name in NAMES:
            simulation.remove_new(name)
            simulation.add_old(name)
        assert_resumes_after_kills(simulation, "master1", "undo", "quiesce")
        for name in NAMES[1:]:
            simulation.undo(name, "quiesce")
        simulation.lab.wait_healthy()
        assert simulation.ids("master1") == member_ids and simulation.cluster_id("master1") == cluster_id
        for member in simulation.scenario.members:
            for file, text in simulation.scenario.facts[member.name].items():
                assert simulation[member.name].read_text(f"/etc/kubernetes/manifests/{file}") == text
        with simulation.writer() as second_writer:
            second_writer.wait_for(100)
        for name in NAMES:
            simulation.undo(name, "prepare")
        simulation.run_plan(start="master1 prepare")
        assert_restored(simulation, member_ids, cluster_id)
        assert first_writer.lost() == [] and second_writer.lost() == []
        assert "[api-reopened]" in simulation.undo("master1", "restore", expect=4).text
