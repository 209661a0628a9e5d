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
from tests.support import cluster_checks as state

SPEC = ClusterSpec(CURRENT_VERSION, joining=moving_masters(4, 4))
GAP = 5.0  # seconds; what it is on a quiet machine `make real` and `make bench` say


def killed_in_its_middle_and_carried_on(real: LabChange, host: str) -> None:
    """Kill `apply move` at the first rename, while kubelet is stopped. Check the status, and run the step again."""
    ran = real.run_and_kill(host, "apply", "move", before="mv /etc/kubernetes/")
    assert ran.exit == 137 and STOP in printed_commands(ran) and START not in printed_commands(ran), ran.text
    said = real.status(host)
    assert "kubelet: not running" in said
    assert said.rstrip().endswith(": bash runbook.sh apply move")
    real.apply(host, "move")


def test_three_control_plane_nodes_get_new_addresses_without_disruption(cluster: LabCluster, tmp_path: Path) -> None:
    state.start_kube_vip_pod(cluster, "master1")
    real = LabChange(cluster, tmp_path)
    # etcd drops what is proposed while it hands leadership over. Each of the busy writers may wait 7 s for such a request:
    # the slow one shows whether the cluster took writes meanwhile.
    with ApiLoad(cluster) as load, ApiLoad(cluster, writers=1, pause=1) as slow:
        real.run_plan(until="master2 move")
        killed_in_its_middle_and_carried_on(real, "master2")
        real.run_plan(start="master2 move", until="master3 move")
        real.apply("master3", "move")
        real.undo("master3", "move")
        assert state.files_with(cluster, "new", "master3") == []
        real.run_plan(start="master3 move")
        load.wait_for(100)
    print(load.summary(), *load.failed, real.format_durations(), sep="\n")
    assert (load.lost(), load.unanswered) == ([], [])
    assert min(load.largest_gap(), slow.largest_gap()) < GAP
    state.assert_change_is_complete(cluster, real)
    state.assert_kube_vip_address(cluster, "master1", "192.168.110.10")
    for member in real.planned_members:
        assert printed_commands(real.run_checked(member.name, "apply", "move")) == []
    state.assert_administration_works(cluster, drained="master2")
    accept(cluster)
