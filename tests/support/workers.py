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


def worker(name: str, calls: str, number: int = 50) -> HostSpec:
    """Return a worker with an address in the old and the new network. `calls` is the HOST:PORT of its API server."""
    pods = {"nginx-proxy.yaml": NGINX.format(calls=calls)}
    both = ("192.168.100.{}/24", "192.168.110.{}/24")
    if calls.startswith("["):
        both = ("fd00:100::{}/64", "fd00:110::{}/64")
    return HostSpec(name, pods, tuple(a.format(number) for a in both), calls=calls)


class WithWorkers(SimulatedChange):
    """A simulated change in which each of `workers` also has the change folder's workers/ directory."""

    def __init__(self, made: Scenario, version: str, workers: Sequence[HostSpec], **rest: object) -> None:
        self.has_kubelets = workers
        super().__init__(made, version, extra=workers, **rest)  # type: ignore[arg-type]

    def __enter__(self) -> WithWorkers:
        super().__enter__()
        for one in self.has_kubelets:
            self[one.name].copy_in(self.folder / "workers", FOLDER_ON_HOST)
            self[one.name].write_text(command_coverage.THERE, command_coverage.LISTENER.read_text())
        self._stack.callback(self._note)
        return self

    def _note(self) -> None:
        for one in self.has_kubelets:
            command_coverage.note(self[one.name].path(command_coverage.NOTES))

    def carry_out(self, line: PlanStep, *words: str) -> CommandResult:
        if self.made.change.cluster.mapping.is_worker(line.host):
            return self.apply(line.host, line.phase, *words)
        return super().carry_out(line, *words)

    def killed_worker(self, host: str, verb: str, after: int) -> CommandResult:
        """Run the worker's `move`, and kill it with SIGKILL after this many commands unless it ends first."""
        return self.start_killed(host, verb, "move", after=after).wait(300)

    def calls_now(self, host: str) -> set[str]:
        """Return the remote addresses of the kubelet's connections."""
        rows = self[host].run_or_fail(["ss", "-Htnp", "state", "established"]).splitlines()
        ends = [row.split()[3] for row in rows if '"kubelet"' in row]
        return {str(ip_address(end.rpartition(":")[0].strip("[]").removeprefix("::ffff:"))) for end in ends}

    def pod(self, host: str) -> list[int]:
        """Return the process IDs of the worker's pod."""
        return self[host].processes("nginx")

    def restart_kubelet(self, host: str) -> None:
        """Restart the kubelet so that it has a connection. No API server was running at its first start."""
        self[host].run_or_fail(["systemctl", "restart", "kubelet"])


def at(address: str) -> str:
    """Return the HOST:PORT of an API server at this address."""
    return f"{bracketed(address)}:6443"
