"""The complete cluster of `make cluster`: three control plane nodes, two workers and a VIP, changed over ssh."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber_rehearsal.control_plane.cluster_replica import ClusterReplica
from etcd_renumber_rehearsal.kubeadm import acceptance, manual_steps
from etcd_renumber_rehearsal.kubeadm.load import Load
from etcd_renumber_rehearsal.kubeadm.probes import Probes
from etcd_renumber_rehearsal.kubeadm.spec import Spec, usual, worker
from etcd_renumber_rehearsal.open_change import opened
from tests import real_state as state
from tests.real import COMPLETE, collect_and_render, lab_cluster, on_workstation
from tests.versions import NOW


@pytest.mark.sample
def test_control_plane_moves_over_ssh_and_is_accepted_once_flannel_is_restarted(tmp_path: Path) -> None:
    with lab_cluster(COMPLETE) as cluster:
        folder = collect_and_render(cluster, tmp_path)
        with Probes(cluster) as probes, Load(cluster, pause=0.1) as load:
            output = on_workstation(cluster, tmp_path, "bash", folder / "run.sh", "apply", "--yes", "--wait", "120")
            load.wait_for(50)
            broken = probes.wait_until_working(5)
        print(output, probes.summary(), load.summary(), sep="\n")
        assert load.lost() == []
        assert probes.traffic().restarted == ()
        assert "Broken pipe" not in output
        on_workstation(cluster, tmp_path, "etcd-renumber", "report", folder)

        # run.sh leaves flannel to the operator. Until it is restarted, only the workers' pods reach each other.
        working = {(r.source, r.target) for r in probes.routes() if r.kind == "pod" and r not in broken}
        assert working == {("worker1", "worker2"), ("worker2", "worker1")}
        with pytest.raises(acceptance.NotAccepted) as failure:
            acceptance.accept(cluster, seconds=15)
        assert (failure.value.check, failure.value.after_reboot) == ("paths", False)

        for node in cluster.spec.nodes:
            manual_steps.restart_flannel(cluster, node.name)
        state.the_change_is_whole(cluster, ClusterReplica(opened(folder), folder, cluster))
        state.kubeadm_works(cluster, "master2")
        acceptance.accept(cluster)


@pytest.mark.real
def test_a_stale_worker_kubeconfig_is_not_accepted() -> None:
    """The running kubelet has read the correct file, so only the reboot reveals the fault."""
    with lab_cluster(Spec(NOW, nodes=usual(1, 1), workers=(worker(1),), endpoint="none")) as cluster:
        path = "/etc/kubernetes/kubelet.conf"
        stale = cluster["worker1"].read_text(path).replace("192.168.100.10:", "192.168.100.99:")
        cluster["worker1"].write_text(path, stale, 0o600)
        with pytest.raises(acceptance.NotAccepted) as failure:
            acceptance.accept(cluster, seconds=60)
        print(failure.value)
        assert (failure.value.check, failure.value.after_reboot) == ("nodes", True)
        assert "worker1" in failure.value.details and "master1" not in failure.value.details
