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
from tests.support import cluster_checks as state
from tests.support.lab_cluster import spec_id

# Alone, a host is what kube-proxy of every node calls.
ALONE = {"nodes": moving_masters(1, 1), "endpoint": "none"}
SHAPES = [ClusterSpec(CURRENT_VERSION, **ALONE), ClusterSpec(OLD_VERSION, **ALONE), ClusterSpec(CURRENT_VERSION)]
pytestmark = pytest.mark.parametrize("cluster", SHAPES, indirect=True, ids=spec_id)
PEER, ADDRESS = "/etc/kubernetes/pki/etcd/peer", r"192\.168\.1[01]0\.[0-9]+"


def shown(real: LabChange, host: str, port: int) -> list[str]:
    """Return the addresses of both networks in the served certificate, as openssl on the host reads them."""
    own = "" if port == 6443 else f"-cert {PEER}.crt -key {PEER}.key"
    ask = f"openssl s_client -connect {real.member(host).new}:{port} {own} </dev/null 2>/dev/null"
    return re.findall(
        ADDRESS, real[host].run_or_fail(["bash", "-c", f"{ask} | openssl x509 -noout -ext subjectAltName"])
    )


def containers(real: LabChange, host: str) -> dict[str, list[int]]:
    """Return the containers that `narrow` must not restart."""
    return {name: real[host].processes(name) for name in ("etcd", "kube-apiserver", "kubelet")}


def test_no_port_shows_an_old_address_and_nothing_is_restarted(cluster: LabCluster, tmp_path: Path) -> None:
    real = LabChange(cluster, tmp_path, certificates="narrow", objects="kubeadm")
    with ApiLoad(cluster) as load:
        real.run_plan(until="master1 cluster")
        assert ("kube-proxy" in state.objects_with_old(cluster)) == (cluster.spec.endpoint == "none")
        real.run_plan(start="master1 cluster", until="master1 narrow")
        assert state.objects_with_old(cluster) == []
        assert str(real.member("master1").old) in shown(real, "master1", 6443)
        before = {m.name: containers(real, m.name) for m in real.planned_members}
        real.run_plan(start="master1 narrow")
        load.wait_for(100)
    print(load.summary(), real.format_durations(), sep="\n")
    assert load.lost() == [] and (load.unanswered == [] or cluster.spec.endpoint == "none")
    assert {m.name: containers(real, m.name) for m in real.planned_members} == before
    for member in real.planned_members:
        for port in (2379, 2380, 6443):
            assert shown(real, member.name, port) == [str(member.new)], f"{member.name}, port {port}"
        assert printed_commands(real.run_checked(member.name, "apply", "narrow")) == []
        assert printed_commands(real.run_checked(member.name, "apply", "prepare")) == []
        said = real.undo(member.name, "move", expect=3)
        assert "bash runbook.sh undo " in said.text and printed_commands(said) == []
    state.assert_change_is_complete(cluster, real)
    state.assert_administration_works(
        cluster
    )  # renews all certificates of master1, which keeps the SANs that are there
    for name in ("apiserver", "etcd/server", "etcd/peer"):
        words = ["openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", f"/etc/kubernetes/pki/{name}.crt"]
        assert re.findall(ADDRESS, real["master1"].run_or_fail(words)) == [str(real.member("master1").new)], name
    state.assert_works_without_old_addresses(cluster, real)
    accept(cluster)
