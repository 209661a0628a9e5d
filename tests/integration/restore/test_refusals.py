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
NAMES = [m.name for m in hosts(3)]


def sum_of(rig: SimulatedChange, host: str, file: str) -> str:
    return rig[host].run_or_fail(["sha256sum", file]).split()[0]


def test_a_file_other_than_the_best_one_is_refused_and_no_data_is_touched(tmp_path: Path) -> None:
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="restore"), "3.5", wide_certificates=True
    ) as rig:
        before, cluster, file = rig.ids("master1"), rig.cluster_id("master1"), f"{rig.scenario.state}/snapshot.db"
        rig.run_plan(until="master1 quiesce")
        own = "/root/own.db"
        assert rig["master1"].etcdctl("snapshot", "save", own).exit == 0
        with rig.writer() as writer:
            writer.wait_for(60)
            assert "[not-stopped]" in rig.apply("master1", "restore", "0" * 64, expect=3).text
            rig.run_plan(start="master1 quiesce", until="master1 replace")
        assert "[address-missing]" in rig.apply("master1", "restore", "0" * 64, expect=3).text
        rig.add_new("master1")
        assert "[address-still-present]" in rig.apply("master1", "restore", "0" * 64, expect=3).text
        rig.run_plan(start="master1 replace", until="master1 restore")
        assert "[snapshot-missing]" in rig.apply("master1", "restore", "0" * 64, expect=3).text
        rig["master1"].run_or_fail(["cp", own, file])
        older = sum_of(rig, "master1", own)
        assert "[snapshot-older]" in rig.apply("master1", "restore", older, expect=4).text
        assert rig["master1"].path(f"{DATA}/member/snap/db").exists()
        rig.apply("master1", "restore", older, "older")
        best = rig.distribute_newest_snapshot()
        assert "[other-snapshot]" in rig.apply("master1", "restore", best, expect=4).text
        rig.undo("master1", "restore")
        rig.distributed_sha256 = ""  # the best file once more
        rig.run_plan(start="master1 restore")
        assert writer.lost() == []
        assert_restored(rig, before, cluster)


def test_the_snapshot_of_an_attempt_that_was_rolled_back_is_refused_after_new_writes(tmp_path: Path) -> None:
    """Its unpacked data is still on the host, and its checksum is still in the shell history."""
    with SimulatedChange(
        make_scenario(tmp_path, hosts(1), ca_pem(), "3.5", method="restore"), "3.5", wide_certificates=True
    ) as rig:
        one = rig["master1"]
        rig.run_plan(until="master1 restore")
        _, first, database = rig.snapshots["master1"]
        one.run_or_fail(["cp", database, f"{rig.scenario.state}/snapshot.db"])
        rig.apply("master1", "restore", first)
        rig.undo("master1", "restore")
        rig.remove_new("master1")
        rig.add_old("master1")
        rig.undo("master1", "quiesce")
        rig.lab.wait_healthy()
        assert one.etcdctl("put", "later", "kept").exit == 0

        rig.run_plan(start="master1 quiesce", until="master1 restore")
        assert "[snapshot-older]" in rig.apply("master1", "restore", first, expect=4).text
        rig.run_plan(start="master1 restore", until="master1 reopen")
        assert one.etcdctl("get", "later").out.split() == ["later", "kept"]


@pytest.mark.slow
def test_external_etcd_can_be_rolled_back_only_until_reopen(tmp_path: Path) -> None:
    """No API server runs on these hosts, so only the journal shows that clients may have written."""
    with SimulatedChange(
        external_etcd_scenario(tmp_path, ca_pem(), masters=0, method="restore"), "3.5", wide_certificates=True
    ) as rig:
        assert rig["etcd1"].etcdctl("put", "before", "kept").exit == 0
        rig.run_plan(until="etcd3 restore")
        assert "[restore-incomplete]" in rig.apply("etcd1", "reopen", expect=3).text
        rig.undo("etcd1", "restore")
        rig.run_plan(start="etcd1 restore")
        assert {n: m[1:] for n, m in rig.members("etcd1").items()} == rig.urls("new")
        assert rig["etcd3"].etcdctl("get", "before").out.split() == ["before", "kept"]
        rig.apply("etcd1", "quiesce")  # another phase in the journal must not hide reopen
        assert "[api-reopened]" in rig.undo("etcd1", "restore", expect=4).text


@pytest.mark.slow
def test_a_host_that_lost_its_data_is_restored_from_another(tmp_path: Path) -> None:
    """Two of three hosts have lost their data. There is no quorum, and the operator must accept that."""
    strict = make_scenario(tmp_path / "strict", hosts(3), ca_pem(), "3.6", method="restore")
    made = make_scenario(tmp_path, hosts(3), ca_pem(), "3.6", method="restore", accept_loss=True, tools="/opt/etcd")
    with SimulatedChange(made, "3.6", wide_certificates=True) as rig:
        before, cluster = rig.ids("master1"), rig.cluster_id("master1")
        with rig.writer() as writer:
            writer.wait_for(60)
        time.sleep(1)  # each member knows what a majority has
        for name in NAMES[1:]:
            host = rig[name]
            rig.bootstrap_watcher.exempt_hosts.add(name)
            host.down()
            host.run_or_fail(["mkdir", f"{MANIFESTS}.stopped"])
            host.run_or_fail(["mv", f"{MANIFESTS}/etcd.yaml", f"{MANIFESTS}.stopped/"])  # as RUNBOOK.md says
            host.run_or_fail(["mv", f"{DATA}/member", "/root/lost"])
            host.up()
            rig.bootstrap_watcher.exempt_hosts.clear()
            host.run_or_fail(["mkdir", "-p", "/opt/etcd"])
            for tool in ("etcdctl", "etcdutl"):
                shutil.copy(etcd_folder("3.6") / tool, host.path(f"/opt/etcd/{tool}"))
        rig["master1"].copy_in(strict.host_folder("master1"), "/root/strict")
        ran = rig["master1"].run(["bash", "/root/strict/runbook.sh", "apply", "preflight"], timeout=120)
        assert ran.exit == 4 and "[no-quorum]" in ran.text, ran.text
        assert "reconnect.sh on" in ran.text and "accept_loss" in ran.text
        rig.run_plan(until="master1 restore")
        assert list(rig.snapshots) == ["master1"]
        rig.run_plan(start="master1 restore", until="master1 reopen")
        rig.undo("master3", "restore")
        assert "[etcd-data-missing]" in rig.undo("master3", "quiesce", expect=4).text
        rig.run_plan(start="master3 restore")
        assert_restored(rig, before, cluster)
        assert writer.lost() == []


@pytest.mark.slow
def test_after_a_total_crash_the_highest_revision_is_restored(tmp_path: Path) -> None:
    """No etcd can start on its new address. Each gets the old one for a moment, so that it replays its log."""
    made = make_scenario(tmp_path, hosts(3), ca_pem(), "3.4", method="restore", accept_loss=True)
    with SimulatedChange(made, "3.4", wide_certificates=True) as rig:
        rig.run_plan(until="master1 quiesce")
        with rig.writer(16, 160) as writer:
            writer.wait_for(200)
            rig.lab.cut("master3")
            time.sleep(8)  # it stands for election again and again: the highest term, the oldest data
            writer.wait_for(50)
            rig.crash_all()
        rig.lab.reconnect("master3")
        for name in NAMES:
            said = rig.apply(name, "quiesce", expect=3).text
            old = str(rig.member(name).old)
            assert "[database-incomplete]" in said
            assert f"ip address add {old} dev lo; systemctl restart kubelet" in said
            rig[name].run_or_fail(["ip", "address", "add", f"{old}/32", "dev", "lo"])
            rig[name].run_or_fail(["systemctl", "restart", "kubelet"])
        for name in NAMES:
            rig[name].wait_for(lambda host=rig[name]: host.etcd_pid(), 60, "etcd runs")
        time.sleep(3)
        rig.run_plan(start="master1 quiesce", until="master1 replace")
        revisions = {name: held[0] for name, held in rig.snapshots.items()}
        assert revisions["master3"] < min(revisions["master1"], revisions["master2"])
        for name in NAMES:
            rig[name].run_or_fail(["ip", "address", "del", f"{rig.member(name).old}/32", "dev", "lo"])
        rig.run_plan(start="master1 restore")
        missing = writer.lost()
        print(f"{revisions}: {len(writer.acked)} acknowledged, {len(missing)} lost")
        assert set(missing) <= {key for key, _ in writer.acked[-40:]}
