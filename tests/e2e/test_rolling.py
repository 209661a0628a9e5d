"""A current kubeadm control plane gets new addresses under load, in the order of RUNBOOK.md, and works afterwards."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters
from harness.lab_change import START, STOP, LabChange
from harness.versions import CURRENT_VERSION
from tests.support import cluster_checks

SPEC = ClusterSpec(CURRENT_VERSION, joining=moving_masters(4, 4))
# The limit for a gap between writes. `make real` and `make bench` print the actual gap on an idle machine.
MAX_GAP_SECONDS = 5.0


def kill_and_resume_move(lab_change: LabChange, host: str) -> None:
    """Kill `apply move` at the first rename, while kubelet is stopped. Check the status, and run the step again."""
    result = lab_change.run_and_kill(host, "apply", "move", before="mv /etc/kubernetes/")
    assert result.exit == 137 and STOP in printed_commands(result) and START not in printed_commands(result), (
        result.text
    )
    status = lab_change.status(host)
    assert "kubelet: not running" in status
    assert status.rstrip().endswith(": bash runbook.sh apply move")
    lab_change.apply(host, "move")


def test_three_control_plane_nodes_get_new_addresses_without_disruption(cluster: LabCluster, tmp_path: Path) -> None:
    cluster_checks.start_kube_vip_pod(cluster, "master1")
    lab_change = LabChange(cluster, tmp_path)
    # etcd drops proposals during a leadership transfer, and each busy writer may wait 7 s for such a request.
    # The slow writer shows whether the cluster accepted writes in that time.
    with ApiLoad(cluster) as load, ApiLoad(cluster, writers=1, pause=1) as slow_load:
        lab_change.run_plan(until="master2 move")
        kill_and_resume_move(lab_change, "master2")
        lab_change.run_plan(start="master2 move", until="master3 move")
        lab_change.apply("master3", "move")
        lab_change.undo("master3", "move")
        assert cluster_checks.files_with(cluster, "new", "master3") == []
        lab_change.run_plan(start="master3 move")
        load.wait_for(100)
    print(load.summary(), *load.failed, lab_change.format_durations(), sep="\n")
    assert (load.lost(), load.unanswered) == ([], [])
    assert min(load.largest_gap(), slow_load.largest_gap()) < MAX_GAP_SECONDS
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    cluster_checks.assert_kube_vip_address(cluster, "master1", "192.168.110.10")
    for member in lab_change.planned_members:
        assert printed_commands(lab_change.run_checked(member.name, "apply", "move")) == []
    cluster_checks.assert_administration_works(cluster, drained="master2")
    accept(cluster)
