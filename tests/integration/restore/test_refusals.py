"""What restore refuses before it changes anything, and hosts whose data is lost."""

from __future__ import annotations

import shutil
import time
from pathlib import Path

import pytest

from harness.etcd import etcd_folder
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.external_etcd import external_etcd_scenario
from tests.support.restored_cluster import DATA, assert_restored

MANIFESTS = "/etc/kubernetes/manifests"
NAMES = [member.name for member in hosts(3)]


def checksum_of(simulation: SimulatedChange, host: str, file: str) -> str:
    return simulation[host].run_or_fail(["sha256sum", file]).split()[0]


@pytest.mark.slow
def test_a_snapshot_other_than_the_newest_is_refused_and_no_data_is_touched(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="restore")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        member_ids, cluster_id = simulation.ids("master1"), simulation.cluster_id("master1")
        file = f"{simulation.scenario.state}/snapshot.db"
        simulation.run_plan(until="master1 quiesce")
        older_snapshot = "/root/own.db"
        assert simulation["master1"].etcdctl("snapshot", "save", older_snapshot).exit == 0
        with simulation.writer() as writer:
            writer.wait_for(60)
            assert "[not-stopped]" in simulation.apply("master1", "restore", "0" * 64, expect=3).text
            simulation.run_plan(start="master1 quiesce", until="master1 replace")
        assert "[address-missing]" in simulation.apply("master1", "restore", "0" * 64, expect=3).text
        simulation.add_new("master1")
        assert "[address-still-present]" in simulation.apply("master1", "restore", "0" * 64, expect=3).text
        simulation.run_plan(start="master1 replace", until="master1 restore")
        assert "[snapshot-missing]" in simulation.apply("master1", "restore", "0" * 64, expect=3).text
        simulation["master1"].run_or_fail(["cp", older_snapshot, file])
        older_checksum = checksum_of(simulation, "master1", older_snapshot)
        assert "[snapshot-older]" in simulation.apply("master1", "restore", older_checksum, expect=4).text
        assert simulation["master1"].path(f"{DATA}/member/snap/db").exists()
        simulation.apply("master1", "restore", older_checksum, "older")
        newest_checksum = simulation.distribute_newest_snapshot()
        assert "[other-snapshot]" in simulation.apply("master1", "restore", newest_checksum, expect=4).text
        simulation.undo("master1", "restore")
        simulation.distributed_sha256 = ""  # Copy the newest snapshot again.
        simulation.run_plan(start="master1 restore")
        assert writer.lost() == []
        assert_restored(simulation, member_ids, cluster_id)


def test_the_snapshot_of_an_attempt_that_was_rolled_back_is_refused_after_new_writes(tmp_path: Path) -> None:
    """Its unpacked data is still on the host, and its checksum is still in the shell history."""
    scenario = make_scenario(tmp_path, hosts(1), ca_pem(), "3.5", method="restore")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        master1 = simulation["master1"]
        simulation.run_plan(until="master1 restore")
        _, first_checksum, database = simulation.snapshots["master1"]
        master1.run_or_fail(["cp", database, f"{simulation.scenario.state}/snapshot.db"])
        simulation.apply("master1", "restore", first_checksum)
        simulation.undo("master1", "restore")
        simulation.remove_new("master1")
        simulation.add_old("master1")
        simulation.undo("master1", "quiesce")
        simulation.lab.wait_healthy()
        assert master1.etcdctl("put", "later", "kept").exit == 0

        simulation.run_plan(start="master1 quiesce", until="master1 restore")
        assert "[snapshot-older]" in simulation.apply("master1", "restore", first_checksum, expect=4).text
        simulation.run_plan(start="master1 restore", until="master1 reopen")
        assert master1.etcdctl("get", "later").out.split() == ["later", "kept"]


@pytest.mark.slow
def test_external_etcd_can_be_rolled_back_only_until_reopen(tmp_path: Path) -> None:
    """No API server runs on these hosts, so only the journal shows that clients may have written."""
    scenario = external_etcd_scenario(tmp_path, ca_pem(), masters=0, method="restore")
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        assert simulation["etcd1"].etcdctl("put", "before", "kept").exit == 0
        simulation.run_plan(until="etcd3 restore")
        assert "[restore-incomplete]" in simulation.apply("etcd1", "reopen", expect=3).text
        simulation.undo("etcd1", "restore")
        simulation.run_plan(start="etcd1 restore")
        assert {name: row[1:] for name, row in simulation.members("etcd1").items()} == simulation.urls("new")
        assert simulation["etcd3"].etcdctl("get", "before").out.split() == ["before", "kept"]
        simulation.apply("etcd1", "quiesce")  # A later phase in the journal must not hide `reopen`.
        assert "[api-reopened]" in simulation.undo("etcd1", "restore", expect=4).text


@pytest.mark.slow
def test_a_host_that_lost_its_data_is_restored_from_another(tmp_path: Path) -> None:
    """Two of three hosts have lost their data. There is no quorum, and the operator must accept that."""
    strict_scenario = make_scenario(tmp_path / "strict", hosts(3), ca_pem(), "3.6", method="restore")
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), "3.6", method="restore", accept_loss=True, tools="/opt/etcd")
    with SimulatedChange(scenario, "3.6", wide_certificates=True) as simulation:
        member_ids, cluster_id = simulation.ids("master1"), simulation.cluster_id("master1")
        with simulation.writer() as writer:
            writer.wait_for(60)
        time.sleep(1)  # Let every member learn which writes are committed.
        for name in NAMES[1:]:
            host = simulation[name]
            simulation.bootstrap_watcher.exempt_hosts.add(name)
            host.down()
            # Move the manifest away, as RUNBOOK.md instructs.
            host.run_or_fail(["mkdir", f"{MANIFESTS}.stopped"])
            host.run_or_fail(["mv", f"{MANIFESTS}/etcd.yaml", f"{MANIFESTS}.stopped/"])
            host.run_or_fail(["mv", f"{DATA}/member", "/root/lost"])
            host.up()
            simulation.bootstrap_watcher.exempt_hosts.clear()
            host.run_or_fail(["mkdir", "-p", "/opt/etcd"])
            for tool in ("etcdctl", "etcdutl"):
                shutil.copy(etcd_folder("3.6") / tool, host.path(f"/opt/etcd/{tool}"))
        simulation["master1"].copy_in(strict_scenario.host_folder("master1"), "/root/strict")
        result = simulation["master1"].run(["bash", "/root/strict/runbook.sh", "apply", "preflight"], timeout=120)
        assert result.exit == 4 and "[no-quorum]" in result.text, result.text
        assert "reconnect.sh on" in result.text and "accept_loss" in result.text
        simulation.run_plan(until="master1 restore")
        assert list(simulation.snapshots) == ["master1"]
        simulation.run_plan(start="master1 restore", until="master1 reopen")
        simulation.undo("master3", "restore")
        assert "[etcd-data-missing]" in simulation.undo("master3", "quiesce", expect=4).text
        simulation.run_plan(start="master3 restore")
        assert_restored(simulation, member_ids, cluster_id)
        assert writer.lost() == []


@pytest.mark.slow
def test_after_a_total_crash_the_highest_revision_is_restored(tmp_path: Path) -> None:
    """No etcd can start on its new address. Each gets the old one for a moment, so that it replays its log."""
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), "3.4", method="restore", accept_loss=True)
    with SimulatedChange(scenario, "3.4", wide_certificates=True) as simulation:
        simulation.run_plan(until="master1 quiesce")
        with simulation.writer(16, 160) as writer:
            writer.wait_for(200)
            simulation.lab.cut("master3")
            # master3 keeps starting elections, so it has the highest term but the oldest data.
            time.sleep(8)
            writer.wait_for(50)
            simulation.crash_all()
        simulation.lab.reconnect("master3")
        for name in NAMES:
            output = simulation.apply(name, "quiesce", expect=3).text
            old_address = str(simulation.member(name).old)
            assert "[database-incomplete]" in output
            assert f"ip address add {old_address} dev lo; systemctl restart kubelet" in output
            simulation[name].run_or_fail(["ip", "address", "add", f"{old_address}/32", "dev", "lo"])
            simulation[name].run_or_fail(["systemctl", "restart", "kubelet"])
        for name in NAMES:
            simulation[name].wait_for(lambda host=simulation[name]: host.etcd_pid(), 60, "etcd runs")
        time.sleep(3)
        simulation.run_plan(start="master1 quiesce", until="master1 replace")
        revisions = {name: snapshot.revision for name, snapshot in simulation.snapshots.items()}
        assert revisions["master3"] < min(revisions["master1"], revisions["master2"])
        for name in NAMES:
            simulation[name].run_or_fail(["ip", "address", "del", f"{simulation.member(name).old}/32", "dev", "lo"])
        simulation.run_plan(start="master1 restore")
        lost_keys = writer.lost()
        print(f"{revisions}: {len(writer.acked)} acknowledged, {len(lost_keys)} lost")
        assert set(lost_keys) <= {key for key, _ in writer.acked[-40:]}
