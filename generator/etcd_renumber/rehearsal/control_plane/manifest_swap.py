"""Replaces kubeadm's manifests with the user's. The lab's programs then run under the user's image names."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor

from etcd_renumber.manifests.static_pod import container_of
from etcd_renumber.model.change import Change
from etcd_renumber.model.host_layout import MANIFESTS
from etcd_renumber.rehearsal.control_plane.flags import COMPONENTS, manifest_of
from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.machine import STATIC_PODS, Machine
from etcd_renumber.rehearsal.kubeadm.programs import component
from etcd_renumber.rehearsal.lab.addresses import url_host
from etcd_renumber.rehearsal.lab.process import wait_for_exit

# How long the cluster may take to become ready after its manifests were replaced.
READY_TIMEOUT_SECONDS = 240.0


def install_user_manifests(cluster: LabCluster, change: Change) -> str:
    """Install the user's manifests on all hosts at the same time, and wait until the cluster is ready.

    Returns "" on success. Otherwise, restores kubeadm's manifests and returns the reason for the failure.
    """
    user_manifests = {m.name: {f.file: f.old for f in change.manifests[m.name]} for m in change.cluster.mapping.members}
    kubeadm_manifests = {name: _read_manifests(cluster[name]) for name in user_manifests}
    try:
        _tag_images(cluster, change)
        _replace_on_all_hosts(cluster, user_manifests)
        wait_ready(cluster)
        return ""
    except (RuntimeError, TimeoutError) as error:
        error_lines = str(error).strip().splitlines()
        cluster.report("your manifests did not start in the lab; switching back to kubeadm's manifests")
        _replace_on_all_hosts(cluster, kubeadm_manifests)
        wait_ready(cluster)
        reason = error_lines[0] if error_lines else "no reason was given"
        return f"the lab did not become ready with your manifests: {reason}"


def _read_manifests(machine: Machine) -> dict[str, str]:
    return {p.name: p.read_text(encoding="utf-8") for p in sorted(machine.path(MANIFESTS).glob("*.yaml"))}


def _tag_images(cluster: LabCluster, change: Change) -> None:
    """Tag each of the lab's images with the name that the user's manifest uses."""
    lab_images = {component(ref): ref for ref in cluster.programs.images}
    for member in change.cluster.mapping.members:
        for name in COMPONENTS:
            user_image = str(container_of(manifest_of(change, member, name)).get("image", ""))
            if user_image != lab_images[name]:
                command = ["ctr", "--namespace", "k8s.io", "images", "tag", "--force", lab_images[name], user_image]
                cluster[member.name].run_or_fail(command)


def _replace_on_all_hosts(cluster: LabCluster, texts: Mapping[str, Mapping[str, str]]) -> None:
    with ThreadPoolExecutor(len(texts)) as pool:
        list(pool.map(lambda name: _replace_on_host(cluster[name], texts[name]), texts))


def _replace_on_host(machine: Machine, texts: Mapping[str, str]) -> None:
    """Stop the kubelet and the static pods, replace the manifests, and start the kubelet again."""
    machine.stop_kubelet()
    pids = [pid for name in STATIC_PODS for pid in machine.processes(name)]
    for signal_number in (signal.SIGTERM, signal.SIGKILL):
        for pid in pids:
            _send_signal(pid, signal_number)
        pids = [pid for pid in pids if not wait_for_exit(pid, 10)]
    for path in machine.path(MANIFESTS).glob("*.yaml"):
        if path.name not in texts:
            path.unlink()
    for file, text in texts.items():
        machine.write_text(f"{MANIFESTS}/{file}", text, 0o600)
    machine.start_kubelet()


def _send_signal(pid: int, number: int) -> None:
    try:
        os.kill(pid, number)
    except ProcessLookupError:
        return


def wait_ready(cluster: LabCluster, seconds: float = READY_TIMEOUT_SECONDS) -> None:
    """Wait until every etcd member is healthy and every API server and Node is ready.

    Raises TimeoutError with the name of the one that is not.
    """
    deadline = time.monotonic() + seconds
    cluster.wait_healthy(seconds)
    for node in cluster.spec.nodes:
        server = f"--server=https://{url_host(str(node.old))}:6443"
        while (result := cluster.kubectl(server, "get", "--raw", "/readyz", host=node.name)).exit:
            if time.monotonic() > deadline:
                raise TimeoutError(
                    f"timed out after {seconds:g} s waiting for the API on {node.name}: {result.text[-300:]}"
                )
            time.sleep(0.5)
    cluster.wait_ready([node.name for node in cluster.spec.nodes], max(10.0, deadline - time.monotonic()))
    _restart_api_clients(cluster)
    acceptance.wait_until_working(cluster)


def _restart_api_clients(cluster: LabCluster) -> None:
    """Replace the pods that have a service account token, which another issuer or audience makes invalid."""
    workloads = [("kube-system", "daemonset/kube-proxy"), ("kube-flannel", "daemonset/kube-flannel-ds")]
    if cluster.programs.has_dns:
        workloads.append(("kube-system", "deployment/coredns"))
    for namespace, workload in workloads:
        cluster.kubectl_or_fail("rollout", "restart", workload, f"--namespace={namespace}")
    for namespace, workload in workloads:
        cluster.kubectl_or_fail("rollout", "status", workload, f"--namespace={namespace}", "--timeout=100s")
