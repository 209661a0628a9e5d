"""A running lab cluster: its machines and its API. `bring_up.running` creates one."""

from __future__ import annotations

import json
import shutil
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from ipaddress import ip_interface, ip_network
from pathlib import Path
from typing import Any

from etcd_renumber.rehearsal.kubeadm import configs, external, files
from etcd_renumber.rehearsal.kubeadm.lab import Lab
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.programs import Programs
from etcd_renumber.rehearsal.kubeadm.spec import GATEWAY, ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.kubeadm.workstation import Workstation
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.process import CommandResult

ADMIN_CONF = "/etc/kubernetes/admin.conf"
KUBELET_CONF = "/etc/kubernetes/kubelet.conf"
KUBEADM_SECONDS = 300.0


class LabCluster:
    """The machines by name. `gateway` is the router, the external load balancer and the host of all outside clients.

    `report` receives one line for each step that begins.
    """

    def __init__(
        self, spec: ClusterSpec, lab: Lab, programs: Programs, report: Callable[[str], None] = lambda line: None
    ) -> None:
        self.spec = spec
        self.lab = lab
        self.programs = programs
        self.report = report
        self.gateway = self.machine(HostSpec(GATEWAY), 0, routed=False)
        self.hosts = {node.name: self.machine(self._host_spec(node), n) for n, node in enumerate(spec.machines, 1)}
        self.workstation = Workstation(self.gateway)

    def __getitem__(self, name: str) -> Machine:
        return self.hosts[name]

    def machine(self, host: HostSpec, number: int, routed: bool = True) -> Machine:
        """Return a machine in this cluster's lab."""
        gateways = self.spec.gateways if routed else ()
        return Machine(host, self.lab, number, self.programs.node_image.root, self.programs.etcd, gateways)

    def _host_spec(self, node: NodeSpec) -> HostSpec:
        has_service = self.spec.etcd_service and node in self.spec.members and node.name not in self.spec.etcd_pods
        return HostSpec(node.name, unit_files=external.service_files(self.spec, node) if has_service else {})

    def kubernetes_nodes(self) -> list[NodeSpec]:
        """Return the machines that are Nodes of the cluster by now."""
        joined = [node for node in self.spec.joining if self[node.name].path(KUBELET_CONF).exists()]
        return [*self.spec.nodes, *joined, *self.spec.workers]

    # -- power

    def boot(self, names: Iterable[str]) -> None:
        """Boot these machines at the same time, and wait until each has its network."""
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(Machine.up, [self[name] for name in names]))

    def reboot(self, *names: str) -> None:
        """Cut the power of these machines, or of all, and boot them again."""
        names = names or tuple(self.hosts)
        for name in names:
            self[name].down()
        self.boot(names)

    def retire_subnet(self, subnet: str) -> None:
        """Remove the router and the external load balancer from a subnet, as the network team does after a move."""
        for interface in self.gateway.configured_addresses():
            if ip_interface(interface).network == ip_network(subnet):
                self.gateway.remove_address(interface)

    # -- kubeadm

    def kubeadm(self, verb: str, machine: Machine, config: str, *arguments: str) -> None:
        """Run `kubeadm init` or `kubeadm join`. Raises RuntimeError with the last output of kubeadm and kubelet."""
        machine.write_text(configs.CONFIG, config, 0o600)
        argv = ["kubeadm", verb, "--config", configs.CONFIG, "--ignore-preflight-errors=all", *arguments]
        result = machine.run(argv, timeout=KUBEADM_SECONDS)
        machine.write_text(f"/var/log/kubeadm-{verb}.log", result.text)
        if result.exit:
            raise RuntimeError(
                f"{machine.name}: {' '.join(argv)}: exit {result.exit}\n{result.text[-3000:]}\n{machine.log()}"
            )

    def upload_certificates(self) -> None:
        """Upload the certificates for a control plane node that joins. kubeadm deletes them after two hours."""
        arguments = ["--upload-certs", f"--config={configs.CONFIG}"]
        self[self.spec.nodes[0].name].run_or_fail(["kubeadm", "init", "phase", "upload-certs", *arguments])

    def join(self, node: NodeSpec) -> None:
        """Join a prepared machine, as a control plane node unless it is a worker."""
        self.report(f"{node.name}: kubeadm join")
        self.kubeadm("join", self[node.name], configs.join(self.spec, node))

    # -- the API

    def kubectl(self, *arguments: str, host: str = "", timeout: float = 60, stdin: str | None = None) -> CommandResult:
        """Run kubectl with admin.conf on `host`, or on the first control plane node."""
        machine = self[host or self.spec.nodes[0].name]
        return machine.run(["kubectl", f"--kubeconfig={ADMIN_CONF}", *arguments], timeout=timeout, stdin=stdin)

    def kubectl_or_fail(self, *arguments: str, stdin: str | None = None, seconds: float = 60) -> str:
        """Return the output of a kubectl command that is safe to repeat.

        It is retried, because a load balancer may still use an API server that is restarting. Raises RuntimeError.
        """
        deadline = time.monotonic() + seconds
        while (result := self.kubectl("--request-timeout=15s", *arguments, stdin=stdin, timeout=120)).exit:
            if time.monotonic() > deadline:
                raise RuntimeError(f"kubectl {' '.join(arguments)}: {result.err.strip()[-500:]}")
            time.sleep(1)
        return result.out

    def get(self, *arguments: str, seconds: float = 60) -> Any:
        """Return the JSON output of `kubectl get`. Raises RuntimeError."""
        return json.loads(self.kubectl_or_fail("get", *arguments, "--output=json", seconds=seconds))

    def apply(self, *manifests: str, seconds: float = 60) -> None:
        """Create or update the objects in these YAML texts. Raises RuntimeError."""
        self.kubectl_or_fail(
            "apply", "--validate=false", "--filename=-", stdin="---\n".join(manifests), seconds=seconds
        )

    def wait_available(self, namespace: str, deployment: str, seconds: float = 180) -> None:
        """Wait until a Deployment is rolled out and all its pods are available. Raises RuntimeError."""
        target = (f"deployment/{deployment}", f"--namespace={namespace}")
        self.kubectl_or_fail("rollout", "status", *target, "--timeout=10s", seconds=seconds)

    def wait_ready(self, names: list[str], seconds: float = 120) -> None:
        """Wait until these Nodes are Ready. Raises TimeoutError with kubectl's output."""
        jsonpath = '{range .items[*]}{.metadata.name} {.status.conditions[?(@.type=="Ready")].status}{"\\n"}{end}'
        deadline = time.monotonic() + seconds
        while True:
            result = self.kubectl("get", "nodes", "-o", f"jsonpath={jsonpath}")
            if {f"{name} True" for name in names} <= set(result.out.splitlines()):
                return
            if time.monotonic() > deadline:
                raise TimeoutError(f"Timed out after {seconds:g} s waiting for the Nodes to be Ready: {result.text}")
            time.sleep(0.5)

    def wait_healthy(self, seconds: float = 60) -> None:
        """Wait until every etcd member is healthy. Raises TimeoutError with the journal of one that is not."""
        deadline = time.monotonic() + seconds
        waiting = [self[node.name] for node in self.spec.members]
        while waiting := [m for m in waiting if not m.etcd_pid() or not m.healthy()]:
            if time.monotonic() > deadline:
                journal = waiting[0].log("etcd" if waiting[0].spec.unit_files else "kubelet")
                raise TimeoutError(f"Timed out after {seconds:g} s waiting for etcd on {waiting[0].name}\n{journal}")
            time.sleep(0.5)

    # -- files

    def facts(self, folder: Path) -> None:
        """Copy the manifests, etcd's unit and etcd's CA certificate of every host into a facts folder."""
        for node in self.spec.members:
            machine = self[node.name]
            target = folder / node.name
            self._copy_manifests(node, folder, "*.yaml")
            (target / "pki/etcd").mkdir(parents=True, exist_ok=True)
            shutil.copyfile(machine.path("/etc/kubernetes/pki/etcd/ca.crt"), target / "pki/etcd/ca.crt")
            for name in machine.spec.unit_files:
                shutil.copyfile(machine.path(external.UNIT_PATHS[name]), target / name)
        for node in self.spec.nodes if self.spec.etcd_hosts else ():
            self._copy_manifests(node, folder, "kube-apiserver.yaml")

    def _copy_manifests(self, node: NodeSpec, folder: Path, pattern: str) -> None:
        target = folder / node.name / "manifests"
        target.mkdir(parents=True, exist_ok=True)
        for manifest in sorted(self[node.name].path("/etc/kubernetes/manifests").glob(pattern)):
            shutil.copyfile(manifest, target / manifest.name)

    def rename(self, names: dict[str, str]) -> None:
        """Make these names resolve to these addresses on every machine, as a change in DNS would."""
        for machine in self.hosts.values():
            machine.write_text("/etc/hosts", files.hosts(self.spec.host_names() | names))
