"""A host of the simulated cluster. It needs no root privileges, and its services run under a fake systemd."""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.rehearsal.lab.certificates import ETCD_PKI
from etcd_renumber.rehearsal.lab.host import ROOT_ENVIRONMENT, LabHost
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.namespaces import PYTHON_ENVIRONMENT, Namespaces, OwnedNamespaces
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand, find_processes, start, wait_for_exit

SYSTEMCTL = "/usr/local/sbin/systemctl"
# The fake systemd creates these two files.
REQUEST_PIPE = "/run/units/request"
KUBELET_LOG = "/run/units/kubelet.log"


def create_host_namespaces(outer: Namespaces, name: str, etcd: Path) -> OwnedNamespaces:
    """Create a host inside the outer namespaces. It has its own root folder and only a loopback device."""
    unshare = ["unshare", "--net", "--mount", "--pid", "--uts", "--fork", "--kill-child"]
    script = ["bash", str(Path(__file__).with_name("host.sh")), name, str(etcd.resolve())]
    return OwnedNamespaces([*outer.enter("net", "pid"), *unshare, *script], depth=2, description=f"host {name}")


class SimulatedHost(LabHost):
    """A simulated host. `systemd` is the process of the fake systemd, once it has been started."""

    def __init__(self, spec: HostSpec, namespaces: Namespaces) -> None:
        super().__init__(spec, namespaces)
        self.systemd: RunningCommand | None = None
        self.kubelet_was_started = False

    # -- commands and files

    def enter(self) -> list[str]:
        """Return the prefix that runs a command on this host."""
        return self.namespaces.enter("net", "mount", "pid", "uts")

    def processes(self, name: str) -> list[int]:
        """Return the outside process IDs of the processes called `name` in the host's PID namespace."""
        return find_processes(name, self.namespaces.pid, "pid")

    def etcdctl(self, *arguments: str, timeout: float = 20, endpoints: str = "") -> CommandResult:
        """Run etcdctl on the host, with kubeadm's health check certificate."""
        options = self._etcdctl_options(endpoints, ETCD_PKI)
        return self.run(["etcdctl", *options, *arguments], {"ETCDCTL_API": "3"}, timeout)

    def install(self) -> None:
        """Write the manifests to the folder that kubelet watches."""
        for file, text in self.spec.manifests.items():
            self.write_text(f"/etc/kubernetes/manifests/{file}", text, 0o600)

    def kubelet_log(self) -> str:
        """Return the log of kubelet and its service."""
        path = self.path(KUBELET_LOG)
        return path.read_text(errors="replace") if path.exists() else ""

    # -- services

    def start_systemd(self) -> None:
        """Start the fake systemd unless it runs. Do not wait for it."""
        if not self.systemd:
            argv = [sys.executable, "-m", f"{__package__}.systemd", str(self.namespaces.pid)]
            prefix = self.namespaces.enter("net", "pid", "uts")
            self.systemd = start(argv, prefix, ROOT_ENVIRONMENT | PYTHON_ENVIRONMENT)

    def _require_systemd(self) -> None:
        self.start_systemd()
        self.wait_for(lambda: self.path(REQUEST_PIPE).exists(), 30, "the fake systemd is up")

    def start_kubelet(self, at_once: bool = False) -> None:
        """Start kubelet. With `at_once`, do not wait for it, and let it start its pods without the usual delay."""
        self._require_systemd()
        self.kubelet_was_started = True
        if at_once:
            self.path(REQUEST_PIPE).write_text("/dev/null\tstart\tkubelet\t--at-once\n")
        else:
            self.run_or_fail([SYSTEMCTL, "start", "kubelet"])

    def stop_kubelet(self) -> None:
        """Stop kubelet. Its pods keep running."""
        if self.systemd and (self.spec.manifests or not self.spec.unit):
            self.run_or_fail([SYSTEMCTL, "stop", "kubelet"], timeout=120)

    def start_unit(self) -> None:
        """Start etcd if it is a systemd service on this host. Do not wait for it."""
        self._require_systemd()
        if unit := self.spec.unit:
            self.run_or_fail([SYSTEMCTL, "start", "--no-block", unit.name])

    def stop_unit(self) -> None:
        """Stop etcd if it is a systemd service on this host."""
        if self.systemd and self.spec.unit:
            self.run_or_fail([SYSTEMCTL, "stop", self.spec.unit.name], timeout=120)

    # -- power

    @property
    def is_on(self) -> bool:
        """Always true, because `down` only stops the services of a simulated host."""
        return True

    def up(self) -> None:
        """Start etcd's service and kubelet, which starts the pods. Raises TimeoutError."""
        self.start_unit()
        if self.spec.manifests or not self.spec.unit:
            self.start_kubelet()
            self.wait_for(lambda: bool(self.processes("kubelet")), 30, "kubelet is up")

    def down(self) -> None:
        """Kill kubelet and every pod, as a power cut does. Files and addresses stay."""
        if self.spec.unit:
            self.kill_etcd()
        self.stop_unit()
        self.stop_kubelet()
        for pid in self._pod_pids():
            os.kill(pid, signal.SIGKILL)
            wait_for_exit(pid, 5)

    def shut_down(self) -> None:
        """Stop kubelet, then send SIGTERM to each pod and wait until it has exited."""
        self.stop_kubelet()
        self.stop_unit()
        for pid in self._pod_pids():
            os.kill(pid, signal.SIGTERM)
            if not wait_for_exit(pid, 30):
                os.kill(pid, signal.SIGKILL)

    def _pod_pids(self) -> Iterator[int]:
        for text in self.spec.manifests.values():
            yield from self.processes(process_of_pod(text).name)
