"""A move, its rollback and a recovery of the lab cluster with applications. docs/lab.md describes them."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import KILL_SCRIPT, KILL_SCRIPT_ON_HOST
from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.applications import webhook, workloads
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.lab_applications import ALLOW_MANUAL, MANUAL_IDS, follow_procedures, ids_in, rewritable_objects
from harness.lab_move import (
    NEW_SUBNET,
    SINGLE_WITH_APPLICATIONS,
    accept_without_old_subnet,
    assert_cluster_is_on,
    collect,
    without_disruption,
)
from harness.lab_recovery import assert_recovered, assert_reports_pass, boot_in_new_subnet, change_folders, recover
from tests.support.lab_cluster import lab_cluster

# Five nodes with applications take too long for CI on two cores. test_cutover.py has them.
IN_CI = pytest.mark.parametrize("spec", [pytest.param(SINGLE_WITH_APPLICATIONS, id="single", marks=pytest.mark.smoke)])
# A LoadBalancer Service has no address for a moment. Single lookups are lost if kube-proxy is short of processor time
# while CoreDNS is replaced; see docs/reference/name-servers.md. Every other path must lose nothing.
ALLOWED_LOSS = {"loadbalancer": 0.01, "dns": 0.001, "upstream-dns": 0.001}
CONSENT = ("--confirm", "relax-webhooks")
REPLACED_PODS = ("apps/reports", "kube-system/coredns")
ON_THE_PAGE = (
    "Endpoints apps/database",
    "Service apps/web-external",
    "Service apps/web-pinned",
    "Service apps/web-unpinned",
    "IPAddressPool metallb-system/lan",
    "NetworkPolicy apps/shop",
    "PersistentVolume uploads",
    "Deployment apps/reports",
    "### Name servers",
)


def forward_dns_to_gateway(cluster: LabCluster) -> None:
    corefile = cluster.get("configmap", "coredns", "--namespace=kube-system")["data"]["Corefile"]
    patch = {"data": {"Corefile": corefile.replace("/etc/resolv.conf", "192.168.100.1")}}
    cluster.kubectl_or_fail("patch", "configmap", "coredns", "--namespace=kube-system", "--patch", json.dumps(patch))


@IN_CI
def test_the_move_stops_only_for_the_volume_and_the_variable_and_the_applications_survive(
    spec: ClusterSpec, tmp_path: Path
) -> None:
    with lab_cluster(spec) as cluster:
        move = collect(cluster, tmp_path)
        page = (move.folder / "RUNBOOK.md").read_text()
        assert [text for text in ON_THE_PAGE if text not in page] == []

        with without_disruption(cluster, may_fail=tuple(ALLOWED_LOSS), may_restart=REPLACED_PODS) as (probes, _):
            move.run_sh("apply", "--to", move.steps_of("check-references")[0].line - 1)
            assert ids_in(move.run_sh("apply", wait=1, expect=3).text) == MANUAL_IDS
            assert workloads.availability_problems(cluster) == []
            assert probes.wait_until_working(10) == {}
            follow_procedures(cluster, move.folder)
            move.run_sh("apply")
        traffic = probes.traffic().by_kind()
        for kind, share in ALLOWED_LOSS.items():
            assert traffic[kind].failed <= traffic[kind].attempts * share, kind
        move.report()
        accept_without_old_subnet(cluster)


@IN_CI
def test_a_recovery_from_one_host_fails_until_the_volume_and_the_variable_are_fixed(
    spec: ClusterSpec, tmp_path: Path
) -> None:
    with lab_cluster(spec) as cluster:
        first_member = cluster.spec.nodes[:1]
        with ApiLoad(cluster) as load:
            load.wait_for(200)
            boot_in_new_subnet(cluster)

        result = recover(cluster, tmp_path, first_member, *CONSENT, expect=1)
        assert ids_in(result.text.rpartition("Kubernetes is back")[2]) == MANUAL_IDS
        assert (load.lost(), webhook.problems(cluster)) == ([], [])

        follow_procedures(cluster, change_folders(tmp_path)[-1])
        recover(cluster, tmp_path, first_member)
        assert_reports_pass(cluster, tmp_path)
        assert_recovered(cluster)


def test_a_rollback_after_a_kill_in_a_rewrite_restores_every_object(tmp_path: Path) -> None:
    with lab_cluster(SINGLE_WITH_APPLICATIONS) as cluster:
        forward_dns_to_gateway(cluster)
        before = rewritable_objects(cluster)
        move = collect(cluster, tmp_path)
        move.run_sh("apply", "--to", move.steps_of("narrow-objects")[0].line - 1, *ALLOW_MANUAL)
        assert "forward . 192.168.110.1" in rewritable_objects(cluster)[-1]["data"]["Corefile"]

        # At this command, web-unpinned has its new address and a temporary request for it.
        cluster["master1"].write_text(KILL_SCRIPT_ON_HOST, KILL_SCRIPT.read_text())
        kill = {"BASH_ENV": KILL_SCRIPT_ON_HOST, "KILL_AFTER": "100", "KILL_BEFORE": "patch_object unset"}
        runbook = ["bash", f"{move.change.state_directory}/folder/runbook.sh", "apply", "narrow-objects"]
        assert cluster["master1"].run(runbook, kill, timeout=180).exit == 137
        assert cluster.get("service", "web-unpinned", "--namespace=apps")["spec"]["loadBalancerIP"] == "192.168.110.203"

        move.run_sh("undo", "--confirm", "check-references")
        assert rewritable_objects(cluster) == before
        assert_cluster_is_on(cluster, "old")
        cluster.retire_subnet(NEW_SUBNET)
        acceptance.accept(cluster)


def test_a_workload_with_an_address_in_a_secret_fails_the_verdict_and_the_acceptance_check(tmp_path: Path) -> None:
    """Both must detect a broken application. Otherwise a move that passes them would prove nothing."""
    with lab_cluster(SINGLE_WITH_APPLICATIONS) as cluster:
        workloads.add_hidden_reference(cluster)
        move = collect(cluster, tmp_path)
        assert workloads.HIDDEN_CLIENT not in (move.folder / "RUNBOOK.md").read_text()
        move.run_sh("apply", "--to", move.steps_of("check-references")[0].line - 1)
        follow_procedures(cluster, move.folder)

        result = move.run_sh("apply", expect=5)

        assert set(re.findall(r"\(ID (\S+)\)", result.err)) == {"deployment:apps/billing"}
        with pytest.raises(acceptance.NotAccepted, match="apps/billing") as failure:
            acceptance.accept(cluster, seconds=60)
        assert failure.value.check == "workloads"
