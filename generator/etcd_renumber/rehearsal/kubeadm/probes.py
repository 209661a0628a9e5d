"""Probes of the paths that a cluster's users depend on, five times a second each.

with Probes(cluster) as probes:
    cluster["master1"].run([...])
print(probes.summary())

Every probe pod connects to every other one, to a ClusterIP Service, to the same Service by its DNS name and to the
`kubernetes` Service. The gateway connects to the NodePort of every node. Targets and results are files on the nodes'
disks, so the measurement does not depend on the API. A cluster with applications has further paths.
"""

from __future__ import annotations

import threading
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from etcd_renumber.model.control_plane_run import Traffic
from etcd_renumber.rehearsal.kubeadm import dual_stack, probe_log
from etcd_renumber.rehearsal.kubeadm.addons import NAMESPACE, PROBE_DIRECTORY
from etcd_renumber.rehearsal.kubeadm.applications import layout
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.probe_log import ProbeAttempt, Route
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.lab.addresses import url_host

OUTSIDE = "outside"
# Where kubeadm and Kubespray put --node-ip.
KUBELET_FLAGS = ("/var/lib/kubelet/kubeadm-flags.env", "/etc/kubernetes/kubelet.env")
REFRESH_SECONDS = 0.5
# An attempt is recorded when it ends. After this time, an attempt to connect has succeeded or timed out.
SETTLE_SECONDS = 1.2
# A path works if it has had no failure for this long. That is 15 attempts, so a Service with one
# dead backend in five still passes one time in 28; the paths of all pods together do not.
WORKING_SECONDS = 3.0
# The number of paths grows with the square of the nodes. Beyond this size, they would take all processor time.
MOST_NODES = 7


class Probes:
    """A measurement. Only one can run in a cluster at a time. `services` are further Services to probe."""

    def __init__(self, cluster: LabCluster, services: tuple[str, ...] = ()) -> None:
        self.cluster = cluster
        self.nodes = probed_nodes(cluster.kubernetes_nodes())
        listed = cluster.get("services", "--all-namespaces")["items"]
        specs = {(item["metadata"]["namespace"], item["metadata"]["name"]): item["spec"] for item in listed}
        self.shared_targets = _shared_targets(specs, services, cluster.programs.has_dns)
        self.outside_targets: dict[tuple[str, str], str] = {}
        if cluster.spec.applications:
            self.shared_targets |= _application_targets(specs)
            self.outside_targets = _outside_application_targets(cluster.spec)
        self.node_port = specs[NAMESPACE, "probe"]["ports"][0]["nodePort"]
        for node in self.nodes if cluster.spec.dual_stack else ():
            address = dual_stack.address_of(cluster.spec, node)
            self.outside_targets["nodeport", f"{node.name}-ipv6"] = f"[{address}]:{self.node_port}"
        machines = {OUTSIDE: cluster.gateway, **{node.name: cluster[node.name] for node in self.nodes}}
        self.directories = {name: machine.disk / PROBE_DIRECTORY.lstrip("/") for name, machine in machines.items()}
        self.attempts: dict[Route, list[ProbeAttempt]] = defaultdict(list)
        self.offsets: dict[str, int] = {}
        self.containers_before: dict[str, set[str]] = {}
        self.began = self.stopped = 0.0
        self.done = threading.Event()
        self.thread = threading.Thread(target=self._refresh_until_done, daemon=True)

    def __enter__(self) -> Probes:
        self.containers_before = _workload_containers(self.cluster)
        self.offsets = {name: len(_read(directory / "results")) for name, directory in self.directories.items()}
        self._write_targets()
        self.thread.start()
        self.began = time.monotonic()
        return self

    def __exit__(self, *exception: object) -> None:
        self.stopped = time.monotonic()
        self.done.set()
        self.thread.join()
        for directory in self.directories.values():
            (directory / "targets").unlink(missing_ok=True)
        time.sleep(SETTLE_SECONDS)

    # -- targets

    def routes(self) -> list[Route]:
        """Return every path that is expected to work."""
        names = [node.name for node in self.nodes]
        routes = [Route("pod", source, target) for source in names for target in names if source != target]
        routes += [Route(kind, source, target) for kind, target in self.shared_targets for source in names]
        routes += [Route(kind, OUTSIDE, target) for kind, target in self.outside_targets]
        return routes + [Route("nodeport", OUTSIDE, target) for target in names]

    def _refresh_until_done(self) -> None:
        """Follow pods that get another address after a reboot, and nodes that move."""
        while not self.done.wait(REFRESH_SECONDS):
            self._write_targets()

    def _write_targets(self) -> None:
        endpoints = self.shared_targets | self.outside_targets
        for node in self.nodes:
            endpoints["nodeport", node.name] = f"{url_host(self._current_address(node))}:{self.node_port}"
            if pod := _read(self.directories[node.name] / "address").decode():
                endpoints["pod", node.name] = f"{url_host(pod)}:8080"
        lines: dict[str, str] = defaultdict(str)
        for kind, source, target in self.routes():
            if (kind, target) in endpoints:
                lines[source] += f"{kind} {target} {endpoints[kind, target]}\n"
        for source, text in lines.items():
            path = self.directories[source] / "targets"
            if _read(path) != text.encode():
                path.with_suffix(".new").write_text(text)
                path.with_suffix(".new").replace(path)

    def _current_address(self, node: NodeSpec) -> str:
        """Return the address that an outside client uses: the new one once kubelet has it, or the old one is gone."""
        if node.new == node.old:
            return str(node.old)
        machine = self.cluster[node.name]
        # The node may lose power between the check and the command.
        with suppress(RuntimeError, OSError):
            flags = "".join(machine.read_text(path) for path in KUBELET_FLAGS if machine.path(path).exists())
            if f"--node-ip={node.new}" in flags or not machine.has_address(str(node.old)):
                return str(node.new)
        return str(node.old)

    # -- results

    def _collect(self) -> None:
        for source, directory in self.directories.items():
            data = _read(directory / "results", self.offsets[source])
            complete = data[: data.rfind(b"\n") + 1]
            self.offsets[source] += len(complete)
            for line in complete.decode(errors="replace").splitlines():
                route, attempt = probe_log.parse(source, line)
                self.attempts[route].append(attempt)

    def broken(self) -> dict[Route, str]:
        """Return the paths that have not worked throughout the last seconds, each with its last error."""
        self._collect()
        since = time.monotonic() - SETTLE_SECONDS - WORKING_SECONDS
        broken = {}
        for route in self.routes():
            recent = [attempt for attempt in self.attempts[route] if attempt.at >= since]
            if errors := [attempt.error for attempt in recent if attempt.error]:
                broken[route] = errors[-1]
            elif not recent or recent[-1].at - recent[0].at < WORKING_SECONDS:
                broken[route] = "no attempts: the pod at one end is not running"
        return broken

    def wait_until_working(self, seconds: float) -> dict[Route, str]:
        """Wait until every path works. Return those that are still broken after this time."""
        deadline = time.monotonic() + seconds
        while (broken := self.broken()) and time.monotonic() < deadline:
            time.sleep(0.5)
        return broken

    def traffic(self, zero: float | None = None) -> Traffic:
        """Return the result so far. Times count from `zero` on the monotonic clock, or from the start."""
        self._collect()
        until = self.stopped or time.monotonic()
        origin = self.began if zero is None else zero
        since = max(origin, self.began)
        paths = tuple(probe_log.result(route, self.attempts[route], since, until, origin) for route in self.routes())
        try:
            now = _workload_containers(self.cluster)
        except RuntimeError:
            return Traffic(paths, None)
        return Traffic(paths, tuple(name for name, ids in self.containers_before.items() if now.get(name) != ids))

    def summary(self) -> str:
        """Return the result as text: one line per kind of path, then the restarted pods."""
        traffic = self.traffic()
        lines = [f"{traffic.failed:,} of {traffic.attempts:,} connections failed"]
        for kind, part in traffic.by_kind().items():
            affected = sum(bool(path.outages) for path in part.paths)
            lines.append(
                f"{kind}: {part.failed:,} of {part.attempts:,} failed, on {affected} of {len(part.paths)} paths; "
                f"longest outage {part.longest_outage:.1f} s"
            )
        restarted = "not checked" if traffic.restarted is None else ", ".join(traffic.restarted) or "none"
        return "\n".join([*lines, f"restarted pods: {restarted}"])


def probed_nodes(nodes: Sequence[NodeSpec]) -> Sequence[NodeSpec]:
    """Return all nodes, or the first two and the last two of a large cluster."""
    return nodes if len(nodes) <= MOST_NODES else (*nodes[:2], *nodes[-2:])


def describe(broken: Mapping[Route, str]) -> str:
    """Return broken paths as one line of text."""
    shown = [f"{route} ({error})" for route, error in list(broken.items())[:5]]
    more = f"; and {len(broken) - len(shown)} more" if len(broken) > len(shown) else ""
    return "; ".join(shown) + more


def _shared_targets(
    specs: Mapping[tuple[str, str], Any], services: tuple[str, ...], has_dns: bool
) -> dict[tuple[str, str], str]:
    """Return the targets of every pod, by kind and name. `specs` has the Services by namespace and name."""
    addresses = {key: url_host(spec["clusterIP"]) for key, spec in specs.items() if "clusterIP" in spec}
    targets = {("api", "kubernetes"): f"{addresses['default', 'kubernetes']}:443"}
    for name in ("probe", *services):
        targets["service", name] = f"{addresses[NAMESPACE, name]}:80"
        for address in specs[NAMESPACE, name].get("clusterIPs", [])[1:]:
            targets["service", f"{name}-ipv6"] = f"[{address}]:80"
        if has_dns:
            targets["dns", name] = f"{name}.{NAMESPACE}.svc.cluster.local.:80"
    return targets


def _application_targets(specs: Mapping[tuple[str, str], Any]) -> dict[tuple[str, str], str]:
    """Return the further targets of every pod in a cluster with applications. The outside name is only looked up."""
    return {
        ("endpoints", "database"): f"{specs[layout.NAMESPACE, 'database']['clusterIP']}:{layout.DATABASE_PORT}",
        ("upstream-dns", layout.OUTSIDE_NAME): f"{layout.OUTSIDE_NAME}.:0",
    }


def _outside_application_targets(spec: ClusterSpec) -> dict[tuple[str, str], str]:
    """Return the gateway's further targets. Each has its old and its new address, of which one must answer."""
    node = layout.external_ip_node(spec)
    pairs = {("loadbalancer", name): layout.pool_addresses(spec, part) for name, part in layout.LOAD_BALANCERS.items()}
    pairs["external-ip", layout.EXTERNAL] = (node.old, node.new)
    return {key: ",".join(f"{address}:80" for address in dict.fromkeys(pair)) for key, pair in pairs.items()}


def _workload_containers(cluster: LabCluster) -> dict[str, set[str]]:
    """Return the container IDs of every running pod in the pod network."""
    containers = {}
    for pod in cluster.get("pods", "--all-namespaces", "--field-selector=status.phase=Running")["items"]:
        metadata = pod["metadata"]
        if not pod["spec"].get("hostNetwork") and "deletionTimestamp" not in metadata:
            statuses = pod["status"].get("containerStatuses", [])
            containers[f"{metadata['namespace']}/{metadata['name']}"] = {s.get("containerID", "") for s in statuses}
    return containers


def _read(path: Path, offset: int = 0) -> bytes:
    try:
        with path.open("rb") as file:
            file.seek(offset)
            return file.read()
    except FileNotFoundError:
        return b""
