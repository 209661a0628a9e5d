"""A simulated cluster with workers. Each has one pod, and a kubelet that connects to a member's old address."""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import ip_address

from etcd_renumber.model.change import PlanStep
from etcd_renumber.rehearsal.driver import FOLDER_ON_HOST
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.process import CommandResult
from harness import command_coverage
from harness.scenario import Scenario, bracketed
from harness.simulated_change import SimulatedChange

NGINX = """apiVersion: v1
kind: Pod
metadata:
  name: nginx-proxy
  namespace: kube-system
spec:
  hostNetwork: true
  containers:
  - name: nginx-proxy
    image: nginx
    command:
    - nginx
    - --upstream={calls}
"""
CONF = "/etc/kubernetes/kubelet.conf"


def worker(name: str, api_server: str, number: int = 50) -> HostSpec:
    """Return a worker with an address in the old and the new network. `api_server` has the form HOST:PORT."""
    pods = {"nginx-proxy.yaml": NGINX.format(calls=api_server)}
    addresses = ("192.168.100.{}/24", "192.168.110.{}/24")
    if api_server.startswith("["):
        addresses = ("fd00:100::{}/64", "fd00:110::{}/64")
    return HostSpec(name, pods, tuple(a.format(number) for a in addresses), calls=api_server)


class ChangeWithWorkers(SimulatedChange):
    """A simulated change in which each of `workers` also has the change folder's workers/ directory."""

    def __init__(self, scenario: Scenario, version: str, workers: Sequence[HostSpec], **options: object) -> None:
        self.worker_specs = workers
        super().__init__(scenario, version, extra_hosts=workers, **options)  # type: ignore[arg-type]

    def __enter__(self) -> ChangeWithWorkers:
        super().__enter__()
        for worker_spec in self.worker_specs:
            self[worker_spec.name].copy_in(self.folder / "workers", FOLDER_ON_HOST)
            self[worker_spec.name].write_text(command_coverage.LISTENER_ON_HOST, command_coverage.LISTENER.read_text())
        self._stack.callback(self._read_coverage_logs)
        return self

    def _read_coverage_logs(self) -> None:
        for worker_spec in self.worker_specs:
            command_coverage.read_log(self[worker_spec.name].path(command_coverage.LOG_ON_HOST))

    def run_step(self, step: PlanStep, *arguments: str) -> CommandResult:
        if self.scenario.change.cluster.mapping.is_worker(step.host):
            return self.apply(step.host, step.phase, *arguments)
        return super().run_step(step, *arguments)

    def run_worker_and_kill(self, host: str, verb: str, after: int) -> CommandResult:
        """Run the worker's `move`, and kill it with SIGKILL after this many commands unless it ends first."""
        return self.start_killed(host, verb, "move", after=after).wait(300)

    def kubelet_peers(self, host: str) -> set[str]:
        """Return the remote addresses of the kubelet's connections."""
        rows = self[host].run_or_fail(["ss", "-Htnp", "state", "established"]).splitlines()
        peers = [row.split()[3] for row in rows if '"kubelet"' in row]
        return {str(ip_address(peer.rpartition(":")[0].strip("[]").removeprefix("::ffff:"))) for peer in peers}

    def pod(self, host: str) -> list[int]:
        """Return the process IDs of the worker's pod."""
        return self[host].processes("nginx")

    def restart_kubelet(self, host: str) -> None:
        """Restart the kubelet so that it has a connection. No API server was running at its first start."""
        self[host].run_or_fail(["systemctl", "restart", "kubelet"])


def api_server_at(address: str) -> str:
    """Return the HOST:PORT of an API server at this address."""
    return f"{bracketed(address)}:6443"
