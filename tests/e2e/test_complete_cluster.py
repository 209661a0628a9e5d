"""The complete cluster of `make cluster`: three control plane nodes, two workers and a VIP, changed over ssh."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.rehearsal.control_plane.kubeadm_driver import KubeadmDriver
from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters, worker
from harness.lab_change import COMPLETE, collect_and_render, on_workstation, performing_manual_steps
from harness.versions import CURRENT_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import lab_cluster


def test_control_plane_moves_over_ssh_and_the_cluster_is_accepted(tmp_path: Path) -> None:
    with lab_cluster(COMPLETE) as cluster:
        folder = collect_and_render(cluster, tmp_path)
        with Probes(cluster) as probes, ApiLoad(cluster, pause=0.1) as load, performing_manual_steps(cluster, folder):
            options = ("--yes", "--verbose", "--wait", "120")
            output = on_workstation(cluster, tmp_path, "bash", folder / "run.sh", "apply", *options)
            load.wait_for(50)
            broken_routes = probes.wait_until_working(60)
        print(output, probes.summary(), load.summary(), sep="\n")
        assert load.lost() == []
        assert not broken_routes
        assert probes.traffic().restarted == ()
        assert "Broken pipe" not in output
        on_workstation(cluster, tmp_path, "etcd-renumber", "report", folder)

        cluster_checks.assert_change_is_complete(cluster, KubeadmDriver(open_change_folder(folder), folder, cluster))
        cluster_checks.assert_kubeadm_works(cluster, "master2")
        acceptance.accept(cluster)


def test_run_sh_stops_while_flannel_is_not_restarted_and_the_cluster_is_not_accepted(tmp_path: Path) -> None:
    with lab_cluster(COMPLETE) as cluster:
        folder = collect_and_render(cluster, tmp_path)
        check_step = next(step.line for step in open_change_folder(folder).order if step.phase == "check-network")
        apply = ("bash", folder / "run.sh", "apply", "--yes")
        on_workstation(cluster, tmp_path, *apply, "--to", check_step - 1)
        result = cluster.workstation.run([*apply, "--wait", "10"])
        assert result.exit == 3 and "[plugin-not-restarted]" in result.text, result.text
        with pytest.raises(acceptance.NotAccepted) as failure:
            acceptance.accept(cluster, seconds=15)
        assert (failure.value.check, failure.value.after_reboot) == ("paths", False)


def test_a_stale_worker_kubeconfig_is_not_accepted() -> None:
    """The running kubelet has read the correct file, so only the reboot reveals the fault."""
    with lab_cluster(
        ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1), workers=(worker(1),), endpoint="none")
    ) as cluster:
        path = "/etc/kubernetes/kubelet.conf"
        stale = cluster["worker1"].read_text(path).replace("192.168.100.10:", "192.168.100.99:")
        cluster["worker1"].write_text(path, stale, 0o600)
        with pytest.raises(acceptance.NotAccepted) as failure:
            acceptance.accept(cluster, seconds=60)
        print(failure.value)
        assert (failure.value.check, failure.value.after_reboot) == ("nodes", True)
        assert "worker1" in failure.value.details and "master1" not in failure.value.details
