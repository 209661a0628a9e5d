"""What every lab host can do: run commands, access files, change addresses and query its etcd."""

from __future__ import annotations

import os
import shutil
import signal
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from etcd_renumber.rehearsal.lab.host_spec import Flags, HostSpec, etcd_flags_of
from etcd_renumber.rehearsal.lab.namespaces import PATH, Namespaces
from etcd_renumber.rehearsal.lab.network import add_device_address, run_ip
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand, start, wait_for_exit

ROOT_ENVIRONMENT = {"PATH": PATH, "HOME": "/root", "LOGNAME": "root", "USER": "root", "TERM": "dumb", "LC_ALL": "C"}


class LabHost(ABC):
    """A host of either lab.

    `on_address_added` is called with the network's name and the interface, `on_address_removed` with the interface.
    """

    def __init__(self, spec: HostSpec, namespaces: Namespaces) -> None:
        self.spec = spec
        self.name = spec.name
        self.namespaces = namespaces
        self.on_address_added: Callable[[str, str], None] = lambda network, interface: None
        self.on_address_removed: Callable[[str], None] = lambda interface: None

    # -- power and services

    @property
    @abstractmethod
    def is_on(self) -> bool:
        """Whether the host can run commands."""

    @abstractmethod
    def up(self) -> None:
        """Start the host's services. Raises TimeoutError."""

    @abstractmethod
    def down(self) -> None:
        """Kill the host's services, as a power cut does."""

    @abstractmethod
    def shut_down(self) -> None:
        """Stop kubelet, then let the pods and etcd exit cleanly."""

    @abstractmethod
    def start_kubelet(self) -> None:
        """Start kubelet. It adopts the pods that are still running."""

    @abstractmethod
    def stop_kubelet(self) -> None:
        """Stop kubelet. Its pods keep running."""

    @abstractmethod
    def stop_unit(self) -> None:
        """Stop etcd if it is a systemd service on this host."""

    # -- commands

    @abstractmethod
    def enter(self) -> list[str]:
        """Return the prefix that runs a command on this host."""

    @abstractmethod
    def processes(self, name: str) -> list[int]:
        """Return the outside process IDs of this host's processes that are called `name`."""

    def start(
        self, argv: Sequence[str], env: Mapping[str, str] | None = None, stdin: str | None = None
    ) -> RunningCommand:
        """Start a command as root in /. `env` is added to the environment of a plain root shell."""
        return start(argv, self.enter(), ROOT_ENVIRONMENT | dict(env or {}), stdin)

    def run(
        self, argv: Sequence[str], env: Mapping[str, str] | None = None, timeout: float = 60, stdin: str | None = None
    ) -> CommandResult:
        """Run a command to its end. Raises TimeoutError with the output so far."""
        return self.start(argv, env, stdin).wait(timeout)

    def run_or_fail(self, argv: Sequence[str], timeout: float = 60) -> str:
        """Run a command and return its standard output. Raises RuntimeError with its output if it fails."""
        result = self.run(argv, timeout=timeout)
        if result.exit:
            raise RuntimeError(f"{self.name}: {' '.join(argv)}: exit {result.exit}\n{result.text}")
        return result.out

    def wait_for(self, condition: Callable[[], bool], seconds: float, text: str) -> None:
        """Check a condition ten times a second until it is true. Raises TimeoutError with `text`."""
        deadline = time.monotonic() + seconds
        while not condition():
            if time.monotonic() > deadline:
                raise TimeoutError(f"{self.name}: timed out after {seconds:g} s waiting until {text}")
            time.sleep(0.1)

    # -- files

    def path(self, name: str) -> Path:
        """Return a path of the host as seen from outside. It must not contain an absolute symbolic link."""
        return Path(f"/proc/{self.namespaces.pid}/root") / name.lstrip("/")

    def read_text(self, name: str) -> str:
        """Return the content of a file."""
        return self.path(name).read_text(encoding="utf-8")

    def write_text(self, name: str, text: str, mode: int = 0o644) -> None:
        """Write a file under a hidden name, which kubelet ignores, then rename it."""
        path = self.path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        new = path.with_name(f".{path.name}.new")
        new.write_text(text, encoding="utf-8", newline="")
        new.chmod(mode)
        new.replace(path)

    def copy_in(self, folder: Path, to: str) -> None:
        """Copy a folder's contents to a folder of the host."""
        shutil.copytree(folder, self.path(to), symlinks=True, dirs_exist_ok=True)

    # -- network

    def has_address(self, address: str) -> bool:
        """Return whether the host has this address. lo does not count: reconnect.sh puts the old address there."""
        lines = run_ip(self.namespaces, "-o", "address", "show", "to", address).splitlines()
        return any(line.split()[1] != "lo" for line in lines)

    def add_address(self, interface: str, device: str = "eth0") -> None:
        """Add an address such as "192.0.2.1/24" to a device."""
        add_device_address(self.namespaces, device, interface)
        self.on_address_added(self.spec.nics[int(device.removeprefix("eth"))].network, interface)

    def remove_address(self, interface: str, device: str = "eth0") -> None:
        """Remove an address, even if it is in use."""
        run_ip(self.namespaces, "address", "del", interface, "dev", device)
        self.on_address_removed(interface)

    def sysctl(self, key: str, value: str) -> None:
        """Set a kernel parameter of this host, such as net.ipv4.ip_forward."""
        self.run_or_fail(["bash", "-c", 'printf "%s\\n" "$2" >"/proc/sys/${1//.//}"', "-", key, value])

    # -- etcd

    @abstractmethod
    def etcdctl(self, *arguments: str, timeout: float = 20, endpoints: str = "") -> CommandResult:
        """Run etcdctl with kubeadm's health check certificate. It connects to this host's etcd by default."""

    def _etcdctl_options(self, endpoints: str, pki: str) -> list[str]:
        own_url = self.flags().get("listen-client-urls").split(",")[0]
        url = endpoints or own_url.replace("0.0.0.0", "127.0.0.1").replace("[::]", "[::1]")
        client = f"{pki}/healthcheck-client"
        return [f"--endpoints={url}", f"--cacert={pki}/ca.crt", f"--cert={client}.crt", f"--key={client}.key"]

    def etcd_pid(self) -> int:
        """Return the outside process ID of etcd, or 0 if it is not running. Of two, return the older one."""
        return next(iter(self.processes("etcd")), 0)

    def kill_etcd(self, number: int = signal.SIGKILL) -> None:
        """Signal etcd. After SIGKILL, wait until it has exited. A running kubelet starts it again."""
        for pid in self.processes("etcd"):
            os.kill(pid, number)
            if number == signal.SIGKILL:
                wait_for_exit(pid, 5)

    def flags(self) -> Flags:
        """Return etcd's flags from the host's current files. A missing file counts with its original content."""
        paths = {file: self.path(path) for file, path in self.spec.etcd_files.items()}
        return etcd_flags_of({file: path.read_text() for file, path in paths.items() if path.exists()}, self.spec)

    def healthy(self) -> bool:
        """Return whether this host's etcd is part of a quorum."""
        return self.etcdctl("endpoint", "health").exit == 0
