"""A lab node: a machine that boots with systemd, keeps its disk and can lose power."""

from __future__ import annotations

import fcntl
import os
import signal
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import netplan
from etcd_renumber.rehearsal.kubeadm.lab import HERE, Lab
from etcd_renumber.rehearsal.lab.addresses import strip_prefix
from etcd_renumber.rehearsal.lab.certificates import ETCD_PKI
from etcd_renumber.rehearsal.lab.host import ROOT_ENVIRONMENT, LabHost
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.namespaces import Namespaces
from etcd_renumber.rehearsal.lab.network import run_ip, set_link
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand, find_processes, start, wait_for_exit

ALL_NAMESPACES = ("net", "mount", "pid", "uts", "ipc", "cgroup")
STATIC_PODS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd")
# The same capabilities that node.sh takes from systemd: they would affect the real machine.
DROP_CAPABILITIES = ("setpriv", "--bounding-set=-sys_module,-sys_rawio,-sys_time,-syslog")
BOOT_SECONDS = 60
# etcd, and the service that systemd starts after all others.
AFTER_ETCD = {"etcd.service", "systemd-update-utmp-runlevel.service"}


def read_pid(pid_file: Path) -> int:
    """Return the process ID of a node's systemd, or 0 if the node is off."""
    try:
        return int(pid_file.read_text() or 0)
    except FileNotFoundError:
        return 0


class CurrentBoot(Namespaces):
    """The namespaces of a node. Every boot creates new ones."""

    def __init__(self, pid_file: Path) -> None:
        self.pid_file = pid_file

    @property
    def pid(self) -> int:  # type: ignore[override]
        """The process ID of the node's systemd. Raises RuntimeError if the node is off."""
        if pid := read_pid(self.pid_file):
            return pid
        raise RuntimeError(f"{self.pid_file.parent.name} is powered off")


class Machine(LabHost):
    """A node. Its files and addresses can be changed while it is off.

    `number` determines its MAC address and bridge port. `image` is the lower layer of its root. `etcd` is a directory
    with etcdctl. `gateways` are the router's interfaces; the default route uses the one next to the first address.
    """

    def __init__(
        self, spec: HostSpec, lab: Lab, number: int, image: Path, etcd: Path, gateways: Sequence[str] = ()
    ) -> None:
        self.directory = lab.directory / "nodes" / spec.name
        self.disk = self.directory / "disk"
        self.pid_file = self.directory / "pid"
        super().__init__(spec, CurrentBoot(self.pid_file))
        self.lab = lab
        self.number = number
        self.image = image
        self.etcd = etcd
        self.gateways = gateways
        self.supervisor: RunningCommand | None = None

    # -- power

    @property
    def is_on(self) -> bool:
        """Whether systemd runs."""
        return bool(read_pid(self.pid_file))

    def _power_on(self) -> None:
        """Start the boot, unless the node is on. Raises RuntimeError if systemd cannot be started."""
        if self.is_on:
            return
        _make_directories(self.disk)
        arguments = (self.lab.mount_point, self.name, self.number, self.image)
        argv = ["bash", str(HERE / "node.sh"), "power_on", *map(str, arguments)]
        self.supervisor = supervisor = start(argv, self.lab.namespaces.enter("net", "mount", "pid"), ROOT_ENVIRONMENT)
        self.wait_for(lambda: self.is_on or not supervisor.is_running, BOOT_SECONDS, "systemd starts")
        if not self.is_on:
            raise RuntimeError(f"{self.name} does not boot: {supervisor.wait().text}")

    def up(self) -> None:
        """Boot the node, and wait until systemd has started its services.

        An etcd service is not waited for, because it is ready only when other members are up too.
        """
        self._power_on()
        self.wait_for(self.path("/run/systemd/private").exists, BOOT_SECONDS, "systemd accepts commands")
        self.wait_for(lambda: self._starting_services() <= AFTER_ETCD, BOOT_SECONDS, "the services have started")

    def _starting_services(self) -> set[str]:
        jobs = self.run_or_fail(["systemctl", "list-jobs", "--no-legend"]).split()
        return {word for word in jobs if word.endswith(".service")}

    def down(self) -> None:
        """Cut the power. The link goes down first, so that peers get no FIN or RST."""
        if pid := read_pid(self.pid_file):
            set_link(self.lab.namespaces, f"h{self.number}", up=False)
            os.kill(pid, signal.SIGKILL)
        with open(self.directory / "power", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
        if self.supervisor:
            self.supervisor.wait()
            self.supervisor = None

    def shut_down(self) -> None:
        """Stop kubelet, let the control plane and etcd exit cleanly, then cut the power."""
        self.stop_kubelet()
        self.stop_unit()
        pids = [pid for name in STATIC_PODS for pid in self.processes(name)]
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
        for pid in pids:
            wait_for_exit(pid, 30)
        self.down()

    # -- commands and files

    def enter(self) -> list[str]:
        """Return the prefix that runs a command on this node."""
        return [*self.namespaces.enter(*ALL_NAMESPACES), *DROP_CAPABILITIES]

    def path(self, name: str) -> Path:
        """Return a path of the node as seen from outside. While the node is off, files of the image are not there."""
        return super().path(name) if self.is_on else self.disk / name.lstrip("/")

    def write_text(self, name: str, text: str, mode: int = 0o644) -> None:
        """Write a file, and create its directories regardless of this process's umask."""
        _make_directories(self.path(name).parent)
        super().write_text(name, text, mode)

    def enable(self, unit: str, directory: str = "/usr/lib/systemd/system") -> None:
        """Start a systemd service at every boot."""
        link = self.path(f"/etc/systemd/system/multi-user.target.wants/{unit}.service")
        _make_directories(link.parent)
        link.symlink_to(f"{directory}/{unit}.service")

    def processes(self, name: str) -> list[int]:
        """Return the outside process IDs of the processes called `name` in the node's network namespace."""
        return find_processes(name, self.namespaces.pid, "net") if self.is_on else []

    def pipe(self, file: Path, argv: Sequence[str]) -> None:
        """Run a command on the node with `file` as its standard input. Raises RuntimeError if it fails."""
        with file.open("rb") as stream:
            command = [*self.enter(), *argv]
            result = subprocess.run(
                command, stdin=stream, capture_output=True, text=True, env=ROOT_ENVIRONMENT, check=False
            )
        if result.returncode:
            raise RuntimeError(f"{self.name}: {' '.join(argv)} < {file.name}: {result.stderr.strip()}")

    # -- addresses

    def plug_into(self, bridge: str) -> None:
        """Connect the node to this bridge from its next boot on."""
        (self.directory / "bridge").write_text(bridge)

    def configured_addresses(self) -> list[str]:
        """Return the interfaces that the node has after a boot, such as "192.0.2.1/24"."""
        return netplan.addresses(self.read_text(netplan.FILE)) if self.path(netplan.FILE).exists() else []

    def has_address(self, address: str) -> bool:
        """Return whether the node has this address now or, if it is off, will have it after the boot."""
        return super().has_address(address) if self.is_on else address in map(strip_prefix, self.configured_addresses())

    def add_address(self, interface: str, device: str = "eth0") -> None:
        """Add an address as RUNBOOK.md describes: with `ip`, and in the configuration for the next boot."""
        if self.is_on:
            super().add_address(interface, device)
        else:
            self.on_address_added(self.spec.network, interface)
        self._configure(list(dict.fromkeys([*self.configured_addresses(), interface])))

    def remove_address(self, interface: str, device: str = "eth0") -> None:
        """Remove an address in the same way. The default route moves first."""
        self._configure([other for other in self.configured_addresses() if other != interface])
        if self.is_on:
            super().remove_address(interface, device)
        else:
            self.on_address_removed(interface)

    def use_gateway_as_name_server(self) -> None:
        """Write the default gateway's address to netplan and, because there is no systemd-resolved, to resolv.conf."""
        interfaces = self.configured_addresses()
        gateway = netplan.default_gateway(interfaces, self.gateways)
        self.write_text(netplan.FILE, netplan.render(interfaces, gateway, [gateway]), 0o600)
        self.write_text("/etc/resolv.conf", f"nameserver {gateway}\n")

    def _configure(self, interfaces: list[str]) -> None:
        gateway = netplan.default_gateway(interfaces, self.gateways)
        name_servers = netplan.name_servers(self.read_text(netplan.FILE)) if self.path(netplan.FILE).exists() else []
        self.write_text(netplan.FILE, netplan.render(interfaces, gateway, name_servers), 0o600)
        if gateway and self.is_on:
            metric = "1024" if ":" in gateway else "0"
            run_ip(self.namespaces, "route", "replace", "default", "via", gateway, "proto", "static", "metric", metric)

    # -- services

    def start_kubelet(self) -> None:
        """Start kubelet."""
        self.run_or_fail(["systemctl", "start", "kubelet"])

    def stop_kubelet(self) -> None:
        """Stop kubelet. Its pods keep running."""
        self.run_or_fail(["systemctl", "stop", "kubelet"], timeout=100)

    def stop_unit(self) -> None:
        """Stop etcd if it is a systemd service on this node."""
        if self.spec.unit:
            self.run_or_fail(["systemctl", "stop", self.spec.unit.name], timeout=100)

    def log(self, unit: str = "kubelet", lines: int = 30) -> str:
        """Return the last lines of a service's journal."""
        return self.run(["journalctl", "-u", unit, "-n", str(lines), "--no-pager"]).out

    def etcdctl(self, *arguments: str, timeout: float = 20, endpoints: str = "") -> CommandResult:
        """Run the lab's etcdctl in the node's network, with the node's health check certificate."""
        if not self.is_on:
            message = f"{self.name} is powered off"
            return CommandResult(("etcdctl", *arguments), 1, "", message, message, 0.0)
        options = self._etcdctl_options(endpoints, str(self.path(ETCD_PKI)))
        argv = [str(self.etcd / "etcdctl"), *options, *arguments]
        return start(argv, self.namespaces.enter("net"), ROOT_ENVIRONMENT).wait(timeout)


def _make_directories(path: Path) -> None:
    """Create a directory and its parents. A directory on a node's disk determines the mode of the one in the image."""
    if not path.exists():
        _make_directories(path.parent)
        path.mkdir(exist_ok=True)
        path.chmod(0o755)
