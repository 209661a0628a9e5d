"""The acceptance check that every end-to-end test shares: the cluster works for its users, also after a reboot."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from etcd_renumber.rehearsal.kubeadm import addons, probes
from etcd_renumber.rehearsal.kubeadm.applications import metallb, webhook, workloads
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.probes import Probes

SECONDS = 180.0
# The further checks of a cluster with applications. Each function returns the problems that it finds.
APPLICATION_CHECKS: dict[str, Callable[[LabCluster], list[str]]] = {
    "workloads": workloads.availability_problems,
    "load-balancers": metallb.problems,
    "webhooks": webhook.problems,
    "volume": workloads.volume_problems,
    "network-policy": workloads.policy_problems,
}


class NotAccepted(RuntimeError):
    """The cluster does not work.

    `check` is "api", "nodes", "daemonsets", "paths", "deployment" or a key of APPLICATION_CHECKS.
    """

    def __init__(self, check: str, details: str, after_reboot: bool = False) -> None:
        super().__init__(f"the check '{check}' failed{' after the reboot' if after_reboot else ''}: {details}")
        self.check = check
        self.details = details
        self.after_reboot = after_reboot


def accept(cluster: LabCluster, seconds: float = SECONDS) -> None:
    """Check the cluster, reboot every machine and check it again. Each step may take `seconds`. Raises NotAccepted."""
    cluster.report("checking the probes, a new Deployment and a new Service")
    check(cluster, seconds)
    cluster.report("rebooting every node")
    cluster.reboot()
    try:
        check(cluster, seconds)
    except NotAccepted as failure:
        raise NotAccepted(failure.check, failure.details, after_reboot=True) from None
    cluster.report("the acceptance check has passed")


def check(cluster: LabCluster, seconds: float = SECONDS) -> None:
    """Check the existing workload, then a new Deployment and Service. Raises NotAccepted."""
    try:
        wait_until_working(cluster, seconds)
        _check_new_service(cluster, seconds)
    except NotAccepted:
        raise
    except (RuntimeError, TimeoutError) as error:
        raise NotAccepted("api", str(error)) from None


def wait_until_working(cluster: LabCluster, seconds: float = SECONDS) -> None:
    """Wait until every kubelet reaches the API, every DaemonSet is available and every path and application works."""
    started = time.time()
    cluster.kubectl_or_fail("get", "--raw=/readyz", seconds=seconds)
    _wait("nodes", seconds, lambda: _node_problems(cluster, started))
    _wait("daemonsets", seconds, lambda: _daemonset_problems(cluster))
    _check_paths(cluster, seconds)
    for name, find_problems in _application_checks(cluster).items():
        _wait(name, seconds, find_problems)


def current_problems(cluster: LabCluster) -> dict[str, list[str]]:
    """Return the problems of all DaemonSets, paths and applications by check, without waiting for them to recover."""
    with Probes(cluster) as running:
        broken = running.wait_until_working(10)
    _forget_failed_connections(cluster)
    found = {
        "daemonsets": _daemonset_problems(cluster),
        "paths": [f"{route} ({error})" for route, error in broken.items()],
        **{name: find_problems() for name, find_problems in _application_checks(cluster).items()},
    }
    return {name: problems for name, problems in found.items() if problems}


def _application_checks(cluster: LabCluster) -> dict[str, Callable[[], list[str]]]:
    checks = APPLICATION_CHECKS if cluster.spec.applications else {}
    return {name: partial(find_problems, cluster) for name, find_problems in checks.items()}


def _wait(name: str, seconds: float, find_problems: Callable[[], list[str]]) -> None:
    deadline = time.monotonic() + seconds
    while problems := find_problems():
        if time.monotonic() > deadline:
            raise NotAccepted(name, "; ".join(problems))
        time.sleep(1)


def _node_problems(cluster: LabCluster, since: float) -> list[str]:
    """Return what is wrong with the Nodes.

    A Node stays Ready for 40 s without its kubelet. Only a Lease renewed after `since` proves that kubelet connects.
    """
    # Lease times are in UTC with microseconds, so they can be compared as text.
    earliest = time.strftime("%Y-%m-%dT%H:%M:%S.999999Z", time.gmtime(since))
    items = cluster.get("nodes,leases", "--namespace=kube-node-lease")["items"]
    objects = {(item["kind"], item["metadata"]["name"]): item for item in items}
    problems = []
    for node in cluster.kubernetes_nodes():
        if objects.get(("Lease", node.name), {}).get("spec", {}).get("renewTime", "") <= earliest:
            problems.append(f"kubelet on {node.name} does not renew its Lease")
        elif not _is_ready(objects.get(("Node", node.name), {})):
            problems.append(f"{node.name} is not Ready")
    return problems


def _is_ready(item: dict[str, Any]) -> bool:
    conditions = item.get("status", {}).get("conditions", [])
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def _daemonset_problems(cluster: LabCluster) -> list[str]:
    problems = []
    for item in cluster.get("daemonsets", "--all-namespaces")["items"]:
        affinity = item["spec"]["template"]["spec"].get("affinity", {})
        only_control_plane = "node-role.kubernetes.io/control-plane" in str(affinity)
        wanted = len(cluster.spec.nodes if only_control_plane else cluster.kubernetes_nodes())
        counts = (item["status"].get(key, 0) for key in ("numberAvailable", "updatedNumberScheduled"))
        if (available := min(counts)) != wanted:
            problems.append(f"{item['metadata']['name']} has {available} of {wanted} pods")
    return problems


def _check_paths(cluster: LabCluster, seconds: float, services: tuple[str, ...] = ()) -> None:
    with Probes(cluster, services) as running:
        if broken := running.wait_until_working(seconds):
            raise NotAccepted("paths", probes.describe(broken))
    _forget_failed_connections(cluster)


def _forget_failed_connections(cluster: LabCluster) -> None:
    """Delete unanswered connections from conntrack.

    A node tracks them for two minutes. A later connection from the same port would fail as well.
    """
    for node in cluster.kubernetes_nodes():
        # The exit status is 1 if there is no such connection.
        cluster[node.name].run(["conntrack", "--delete", "--proto", "tcp", "--state", "SYN_SENT"])


def _check_new_service(cluster: LabCluster, seconds: float) -> None:
    """Check that every kubelet starts a pod, and that every kube-proxy learns of a new Service."""
    name = f"acceptance-{secrets.token_hex(3)}"
    replicas = len(cluster.kubernetes_nodes())
    manifest = addons.deployment_and_service(name, replicas)

    def problems() -> list[str]:
        ready = cluster.get("deployment", name, f"--namespace={addons.NAMESPACE}")["status"].get("readyReplicas", 0)
        return [] if ready == replicas else [f"the new Deployment has {ready} of {replicas} pods"]

    cluster.apply(manifest)
    try:
        _wait("deployment", seconds, problems)
        _check_paths(cluster, seconds, (name,))
    finally:
        cluster.kubectl_or_fail("delete", "--ignore-not-found", "--wait=false", "--filename=-", stdin=manifest)
