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

NAMES = [m.name for m in hosts(3)]
LEAST = {"quiesce": 7, "restore": 40, "reopen": 6}


def reboot(rig: SimulatedChange, host: str) -> None:
    rig[host].down()
    rig[host].up()
    if rig[host].path("/etc/kubernetes/manifests/etcd.yaml").exists():  # until then `quiesce` refuses, with exit 3
        rig[host].wait_for(lambda: rig[host].etcd_pid(), 60, "etcd runs")


def killed(rig: SimulatedChange, host: str, verb: str, phase: str, reboots: bool, least: int = 0) -> None:
    words = rig.prepare_apply(phase, host) if verb == "apply" else (verb, phase)
    then = partial(reboot, rig, host) if reboots else lambda: None
    times, ran = kill_at_every_command(rig, host, *words, after_kill=then)
    print(f"{host} {verb} {phase}: {times} kills")
    assert times >= (least or LEAST[phase] if verb == "apply" else 3)
    if verb == "apply":
        rig.after_phase(host, phase, ran)
    assert printed_commands(rig.runbook(host, *words)) == [], "a second run has nothing to do"


@pytest.mark.slow
@pytest.mark.parametrize(("version", "reboots"), [("3.5", True), ("3.7", False), ("3.3", True)])
def test_each_phase_resumes_after_a_kill_at_every_command(tmp_path: Path, version: str, reboots: bool) -> None:
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3), ca_pem(), version, method="restore"), version, wide_certificates=True
    ) as rig:
        before, cluster = rig.ids("master1"), rig.cluster_id("master1")
        rig.run_plan(until="master1 quiesce")
        for member in rig.scenario.members:
            assert rig["master1"].etcdctl("put", f"/registry/masterleases/{member.old}", "an API").exit == 0
        with rig.writer() as writer:
            writer.wait_for(100)
            killed(rig, "master1", "apply", "quiesce", reboots)
            rig.run_plan(start="master2 quiesce", until="master3 quiesce")
            killed(rig, "master3", "apply", "quiesce", reboots)
        rig.run_plan(start="master1 replace", until="master2 restore")
        killed(rig, "master2", "apply", "restore", reboots)
        rig.run_plan(start="master3 restore", until="master1 reopen")
        killed(rig, "master2", "undo", "restore", reboots)
        killed(rig, "master2", "apply", "restore", reboots, least=5)  # what was unpacked is still there
        killed(rig, "master1", "apply", "reopen", reboots)
        assert rig["master1"].etcdctl("get", "--prefix", "--keys-only", "/registry/masterleases/").out.strip() == ""
        rig.run_plan(start="master2 reopen")
        assert writer.lost() == []
        assert_restored(rig, before, cluster)


@pytest.mark.slow
def test_writes_after_a_rollback_survive_the_next_restore(tmp_path: Path) -> None:
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="restore"), "3.5", wide_certificates=True
    ) as rig:
        before, cluster = rig.ids("master1"), rig.cluster_id("master1")
        with rig.writer() as first:
            first.wait_for(60)
        rig.run_plan(until="master1 reopen")
        assert "[later-phase-applied]" in rig.undo("master1", "quiesce", expect=4).text
        for name in NAMES:
            rig.undo(name, "restore")
        assert "[address-missing]" in rig.undo("master1", "quiesce", expect=3).text
        for name in NAMES:
            rig.remove_new(name)
            rig.add_old(name)
        killed(rig, "master1", "undo", "quiesce", True)
        for name in NAMES[1:]:
            rig.undo(name, "quiesce")
        rig.lab.wait_healthy()
        assert rig.ids("master1") == before and rig.cluster_id("master1") == cluster
        for member in rig.scenario.members:
            for file, text in rig.scenario.facts[member.name].items():
                assert rig[member.name].read_text(f"/etc/kubernetes/manifests/{file}") == text
        with rig.writer() as second:
            second.wait_for(100)
        for name in NAMES:
            rig.undo(name, "prepare")
        rig.run_plan(start="master1 prepare")
        assert_restored(rig, before, cluster)
        assert first.lost() == [] and second.lost() == []
        assert "[api-reopened]" in rig.undo("master1", "restore", expect=4).text
