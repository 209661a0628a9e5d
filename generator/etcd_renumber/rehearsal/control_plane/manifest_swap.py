"""The folder's own manifests in place of those that kubeadm wrote: our programs under the user's names of images."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor

from etcd_renumber.manifests.static_pod import container_of
from etcd_renumber.model.change import Change
from etcd_renumber.planning.shape import MANIFESTS
from etcd_renumber.rehearsal.control_plane.flags import COMPONENTS, manifest_of
from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.machine import STATIC_PODS, Machine
from etcd_renumber.rehearsal.kubeadm.programs import component
from etcd_renumber.rehearsal.lab.addresses import url_host
from etcd_renumber.rehearsal.lab.process import wait_for_exit

LIMIT = 240.0  # seconds until a cluster whose manifests were exchanged is ready


def install_user_manifests(cluster: LabCluster, change: Change) -> str:
    """Exchange them on all hosts at once, and wait. Where that does not become ready, kubeadm's go back in, and why is said."""
    yours = {m.name: {f.file: f.old for f in change.manifests[m.name]} for m in change.cluster.mapping.members}
    kubeadms = {name: _manifests(cluster[name]) for name in yours}
    try:
        _name_images(cluster, change)
        _exchange(cluster, yours)
        wait_ready(cluster)
        return ""
    except (RuntimeError, TimeoutError) as error:
        said = str(error).strip().splitlines()
        cluster.report("your manifests did not start in the lab; switching back to kubeadm's manifests")
        _exchange(cluster, kubeadms)
        wait_ready(cluster)
        return f"the lab did not become ready with your manifests: {said[0] if said else 'no reason was given'}"


def _manifests(machine: Machine) -> dict[str, str]:
    return {p.name: p.read_text(encoding="utf-8") for p in sorted(machine.path(MANIFESTS).glob("*.yaml"))}


def _name_images(cluster: LabCluster, change: Change) -> None:
    """Each image of ours gets the name that the user's manifest has for it."""
    ours = {component(ref): ref for ref in cluster.programs.images}
    for member in change.cluster.mapping.members:
        for name in COMPONENTS:
            theirs = str(container_of(manifest_of(change, member, name)).get("image", ""))
            if theirs != ours[name]:
                words = ["ctr", "--namespace", "k8s.io", "images", "tag", "--force", ours[name], theirs]
                cluster[member.name].run_or_fail(words)


def _exchange(cluster: LabCluster, texts: Mapping[str, Mapping[str, str]]) -> None:
    with ThreadPoolExecutor(len(texts)) as pool:
        list(pool.map(lambda name: _on_host(cluster[name], texts[name]), texts))


def _on_host(machine: Machine, texts: Mapping[str, str]) -> None:
    """kubelet away, its pods ended, the files in, kubelet back."""
    machine.stop_kubelet()
    pids = [pid for name in STATIC_PODS for pid in machine.processes(name)]
    for number in (signal.SIGTERM, signal.SIGKILL):
        for pid in pids:
            _signal(pid, number)
        pids = [pid for pid in pids if not wait_for_exit(pid, 10)]
    for left in machine.path(MANIFESTS).glob("*.yaml"):
        if left.name not in texts:
            left.unlink()
    for file, text in texts.items():
        machine.write_text(f"{MANIFESTS}/{file}", text, 0o600)
    machine.start_kubelet()


def _signal(pid: int, number: int) -> None:
    try:
        os.kill(pid, number)
    except ProcessLookupError:
        return


def wait_ready(cluster: LabCluster, seconds: float = LIMIT) -> None:
    """Until every etcd is healthy, every API ready and every Node too. Raises TimeoutError with who was not."""
    deadline = time.monotonic() + seconds
    cluster.wait_healthy(seconds)
    for node in cluster.spec.nodes:
        server = f"--server=https://{url_host(str(node.old))}:6443"
        while (ran := cluster.kubectl(server, "get", "--raw", "/readyz", host=node.name)).exit:
            if time.monotonic() > deadline:
                raise TimeoutError(
                    f"timed out after {seconds:g} s waiting for the API on {node.name}: {ran.text[-300:]}"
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
