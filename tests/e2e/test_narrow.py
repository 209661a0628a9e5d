"""Real control planes on which the old addresses are also removed from kubeadm's ConfigMaps and the certificates."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import spec_id

# Without an endpoint, kube-proxy on every node connects to the address of the only control plane node.
SINGLE_NODE = {"nodes": moving_masters(1, 1), "endpoint": "none"}
SPECS = [
    ClusterSpec(CURRENT_VERSION, **SINGLE_NODE),
    ClusterSpec(OLD_VERSION, **SINGLE_NODE),
    ClusterSpec(CURRENT_VERSION),
]
pytestmark = pytest.mark.parametrize("cluster", SPECS, indirect=True, ids=spec_id)
PEER_FILES, ADDRESS_PATTERN = "/etc/kubernetes/pki/etcd/peer", r"192\.168\.1[01]0\.[0-9]+"


def served_addresses(lab_change: LabChange, host: str, port: int) -> list[str]:
    """Return the addresses of both networks in the served certificate, as openssl on the host reads them."""
    client_certificate = "" if port == 6443 else f"-cert {PEER_FILES}.crt -key {PEER_FILES}.key"
    connect = (
        f"openssl s_client -connect {lab_change.member(host).new}:{port} {client_certificate} </dev/null 2>/dev/null"
    )
    return re.findall(
        ADDRESS_PATTERN,
        lab_change[host].run_or_fail(["bash", "-c", f"{connect} | openssl x509 -noout -ext subjectAltName"]),
    )


def process_ids(lab_change: LabChange, host: str) -> dict[str, list[int]]:
    """Return the IDs of the processes that `narrow` must not restart."""
    return {name: lab_change[host].processes(name) for name in ("etcd", "kube-apiserver", "kubelet")}


def test_no_port_shows_an_old_address_and_nothing_is_restarted(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, certificates="narrow", objects="kubeadm")
    with ApiLoad(cluster) as load:
        lab_change.run_plan(until="master1 cluster")
        assert ("kube-proxy" in cluster_checks.objects_with_old(cluster)) == (cluster.spec.endpoint == "none")
        lab_change.run_plan(start="master1 cluster", until="master1 narrow")
        assert cluster_checks.objects_with_old(cluster) == []
        assert str(lab_change.member("master1").old) in served_addresses(lab_change, "master1", 6443)
        before = {m.name: process_ids(lab_change, m.name) for m in lab_change.planned_members}
        lab_change.run_plan(start="master1 narrow")
        load.wait_for(100)
    print(load.summary(), lab_change.format_durations(), sep="\n")
    assert load.lost() == [] and (load.unanswered == [] or cluster.spec.endpoint == "none")
    assert {m.name: process_ids(lab_change, m.name) for m in lab_change.planned_members} == before
    for member in lab_change.planned_members:
        for port in (2379, 2380, 6443):
            assert served_addresses(lab_change, member.name, port) == [str(member.new)], f"{member.name}, port {port}"
        assert printed_commands(lab_change.run_checked(member.name, "apply", "narrow")) == []
        assert printed_commands(lab_change.run_checked(member.name, "apply", "prepare")) == []
        result = lab_change.undo(member.name, "move", expect=3)
        assert "bash runbook.sh undo " in result.text and printed_commands(result) == []
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    # This renews all certificates of master1. A renewal keeps the existing SANs.
    cluster_checks.assert_administration_works(cluster)
    for name in ("apiserver", "etcd/server", "etcd/peer"):
        command = ["openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", f"/etc/kubernetes/pki/{name}.crt"]
        addresses = re.findall(ADDRESS_PATTERN, lab_change["master1"].run_or_fail(command))
        assert addresses == [str(lab_change.member("master1").new)], name
    cluster_checks.assert_works_without_old_addresses(cluster, lab_change)
    accept(cluster)
