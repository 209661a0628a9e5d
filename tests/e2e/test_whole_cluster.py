"""Undisturbed moves of the whole cluster: five nodes with a VIP, and an unusual cluster on the newest Kubernetes."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from functools import partial
from pathlib import Path

import yaml

from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_move import SINGLE, WHOLE, accept_without_old_subnet, collect, join_newcomer, without_disruption
from harness.versions import NEWEST_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import lab_cluster
from tests.support.waiting import wait_for_cluster

LOCAL_HAPROXY = """defaults
  mode tcp
  timeout connect 2s
  timeout client 1h
  timeout server 1h
listen api
  bind 127.0.0.1:7443
  server master1 192.168.100.10:6443 check inter 500ms
"""


def test_control_plane_workers_and_vip_move_unnoticed(tmp_path: Path) -> None:
    with lab_cluster(WHOLE) as cluster:
        move = collect(cluster, tmp_path)
        with without_disruption(cluster):
            move.run_sh("apply")
        move.report()
        accept_without_old_subnet(cluster)
        cluster_checks.assert_kubeadm_works(cluster, "master2")
        join_newcomer(cluster)


def test_a_move_with_nftables_a_local_haproxy_serving_certificates_and_a_secret_in_a_manifest(tmp_path: Path) -> None:
    manifest, password = "/etc/kubernetes/manifests/kube-apiserver.yaml", "correct-horse"
    with lab_cluster(replace(SINGLE, version=NEWEST_VERSION, joining=(), node_ip=False)) as cluster:
        cluster["master1"].run_or_fail(["sed", "-i", f"$a # proxy_password: {password}", manifest])
        request_serving_certificates(cluster)
        install_local_haproxy(cluster, "worker1")
        use_nftables(cluster)
        move = collect(cluster, tmp_path)
        assert [step.host for step in move.steps_of("open-endpoint")] == ["worker1"]
        with without_disruption(cluster):
            move.run_sh("apply")
        move.report()
        assert not kube_proxy_settings(cluster).get("nodePortAddresses")
        assert password in cluster["master1"].read_text(manifest)
        files = [path for path in move.folder.rglob("*") if path.is_file()]
        assert [path for path in files if password.encode() in path.read_bytes()] == []
        wait_for_serving_certificates(cluster, "new")
        accept_without_old_subnet(cluster)

        # This is the state that a restart of kube-proxy 1.33 to 1.35 can leave.
        worker = cluster["worker2"]
        chain = re.findall(r"chain (endpoint-\S+/udp/dns__\S+)", worker.run_or_fail(["nft", "list", "ruleset"]))[0]
        worker.run_or_fail(["nft", "flush", "chain", "ip", "kube-proxy", chain])
        result = worker.run(["bash", f"{move.change.state_directory}/folder/runbook.sh", "verify", "finish"])
        assert result.exit == 1 and chain.split("-", 2)[2] in result.out, result.text


def install_local_haproxy(cluster: LabCluster, name: str) -> None:
    """Make kubelet connect to a load balancer on its own node, as Kubespray and kubeasz do."""
    machine = cluster[name]
    machine.write_text("/etc/haproxy/haproxy.cfg", LOCAL_HAPROXY)
    machine.write_text("/etc/hosts", machine.read_text("/etc/hosts") + "127.0.0.1 kubernetes\n")
    machine.run_or_fail(["systemctl", "enable", "--now", "haproxy"])
    machine.run_or_fail(["sed", "-i", "s#192.168.100.10:6443#kubernetes:7443#", "/etc/kubernetes/kubelet.conf"])
    machine.run_or_fail(["systemctl", "restart", "kubelet"])


def kube_proxy_settings(cluster: LabCluster) -> dict:
    return yaml.safe_load(cluster.get("configmap", "kube-proxy", "--namespace=kube-system")["data"]["config.conf"])


def use_nftables(cluster: LabCluster) -> None:
    """Switch kube-proxy to nftables mode. The reboot removes the rules of the previous mode."""
    settings = yaml.safe_dump(kube_proxy_settings(cluster) | {"mode": "nftables"})
    patch = json.dumps({"data": {"config.conf": settings}})
    cluster.kubectl_or_fail("patch", "configmap", "kube-proxy", "--namespace=kube-system", f"--patch={patch}")
    cluster.reboot()
    acceptance.wait_until_working(cluster)
    assert "kube-proxy" in cluster["worker2"].run_or_fail(["nft", "list", "tables"])


def request_serving_certificates(cluster: LabCluster) -> None:
    """Enable serverTLSBootstrap for the workers, and approve their first requests."""
    for node in cluster.spec.workers:
        path = "/var/lib/kubelet/config.yaml"
        cluster[node.name].write_text(path, cluster[node.name].read_text(path) + "serverTLSBootstrap: true\n")
        cluster[node.name].run_or_fail(["systemctl", "restart", "kubelet"])

    def pending_requests() -> list[str]:
        return [item["metadata"]["name"] for item in cluster.get("csr")["items"] if not item.get("status")]

    wait_for_cluster("a request of each worker", 60, lambda: len(pending_requests()) == len(cluster.spec.workers))
    cluster.kubectl_or_fail("certificate", "approve", *pending_requests())
    wait_for_serving_certificates(cluster, "old")


def wait_for_serving_certificates(cluster: LabCluster, side: str) -> None:
    for address in (str(getattr(node, side)) for node in cluster.spec.workers):
        wait_for_cluster(f"a certificate for {address}", 60, partial(serves_certificate, cluster, address))


def serves_certificate(cluster: LabCluster, address: str) -> bool:
    connect = ["openssl", "s_client", "-connect", f"{address}:10250", "-CAfile", "/etc/kubernetes/pki/ca.crt"]
    return cluster["master1"].run([*connect, "-verify_return_error", "-verify_ip", address], stdin="").exit == 0
