"""A fake kubelet.service. It starts and stops the fake kubelet as the packaged unit file would."""

from __future__ import annotations

import ctypes
import os
import re
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGTERM

from etcd_renumber.rehearsal.simulated import kubelet, worker
from etcd_renumber.rehearsal.simulated.node import command_line
from etcd_renumber.rehearsal.simulated.pods import program_of

FOLDER = Path("/run/units")
LOG = FOLDER / "kubelet.log"
# The Debian and RPM packages have Restart=always and RestartSec=10.
RESTART_SEC = 10.0
# systemd's default for TimeoutStopSec.
STOP_LIMIT = 90.0
PROGRAM = "/usr/bin/kubelet"
FRAGMENT = "/usr/lib/systemd/system/kubelet.service"
DROP_INS = Path("/etc/systemd/system/kubelet.service.d")
FILES = ("/var/lib/kubelet/kubeadm-flags.env", "/etc/default/kubelet", "/etc/sysconfig/kubelet")
NAME = "kubelet.service - kubelet: The Kubernetes Node Agent"


def parse_assignments(text: str) -> dict[str, str]:
    """Return the variables in NAME=value lines, without the quotes around the values."""
    variables = {}
    for line in text.splitlines():
        name, equals, value = line.strip().partition("=")
        if equals and re.fullmatch(r"[A-Z_]+", name):
            variables[name] = value.strip().strip("\"'")
    return variables


def read_drop_ins() -> dict[str, str]:
    """Return the variables that the unit's drop-ins set with Environment=."""
    variables: dict[str, str] = {}
    for path in sorted(DROP_INS.glob("*.conf")):
        for value in re.findall(r"^Environment=(.*)$", path.read_text(errors="replace"), re.M):
            variables |= parse_assignments(value.strip().strip("\"'"))
    return variables


def set_process_name(name: str) -> None:
    """Set the name that /proc shows for this process."""
    ctypes.CDLL(None).prctl(15, name.encode(), 0, 0, 0)  # PR_SET_NAME


def fork(name: str, log: Path, work: Callable[[], None]) -> int:
    """Run `work` in a child process with this name, and return its process ID."""
    if pid := os.fork():
        return pid
    status = 1
    try:
        os.setsid()
        set_process_name(name)
        log_descriptor = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        os.dup2(log_descriptor, 1)
        os.dup2(log_descriptor, 2)
        os.closerange(3, 256)
        work()
        status = 0
    except SystemExit as exit_request:
        status = int(exit_request.code or 0)
    except BaseException:
        sys.excepthook(*sys.exc_info())
    finally:
        sys.stderr.flush()
        os._exit(status)


@dataclass
class KubeletService:
    """The service. `main` is the placeholder process, and `fork_pid` does its work. They end together.

    `restart_at` is 0 unless kubelet has exited by itself and is waiting for its restart.
    """

    main: subprocess.Popen[bytes] | None = None
    fork_pid: int = 0
    restart_at: float = 0.0
    restarts: int = 0
    status: int = 0
    environment: dict[str, str] = field(default_factory=read_drop_ins)

    def start(self, at_once: bool = False) -> None:
        """Start kubelet unless it runs. With `at_once`, its first pods start without a delay."""
        if self.main:
            return
        variables = dict(self.environment)
        for path in map(Path, FILES):
            variables |= parse_assignments(path.read_text(errors="replace")) if path.exists() else {}
        argv = (PROGRAM, *command_line(variables))
        self.restart_at = 0.0
        self.log(f"Started {NAME}.")
        devnull = subprocess.DEVNULL
        environment = {"PATH": os.environ["PATH"]}
        # The placeholder inherits these sockets, so they are open for as long as it runs.
        sockets = [socket.create_server(("127.0.0.1", 10248))]
        if worker.is_worker() and (api_connection := worker.connect_to_api()):
            sockets.append(api_connection)
        self.main = subprocess.Popen(
            argv,
            executable=program_of("kubelet"),
            stdin=devnull,
            stdout=devnull,
            stderr=devnull,
            env=environment,
            start_new_session=True,
            pass_fds=[connection.fileno() for connection in sockets],
        )
        for connection in sockets:
            connection.close()
        self.fork_pid = fork("kubelet-work", LOG, partial(kubelet.main, self.main.pid, argv, at_once))

    def stop(self) -> None:
        """Stop kubelet and wait for it. Its pods keep running, as real ones do in their own cgroups."""
        self.restart_at = 0.0
        deadline = time.monotonic() + STOP_LIMIT
        if not self.main:
            return
        self.log(f"Stopping {NAME}...")
        self.main.send_signal(SIGTERM)
        # systemd also sends SIGCONT, because a stopped process would never handle SIGTERM.
        self.main.send_signal(SIGCONT)
        while not self.reap():
            if time.monotonic() > deadline:
                self.main.kill()
            time.sleep(0.005)
        self.log(f"Stopped {NAME}.")

    def reap(self) -> bool:
        """Return whether kubelet has exited. If one of its two processes has exited, kill the other one."""
        if not self.main:
            return True
        exited_pid, status = os.waitpid(self.fork_pid, os.WNOHANG)
        if not exited_pid and self.main.poll() is None:
            return False
        self.main.kill()
        if exited_pid:
            self.main.wait()
            self.status = os.waitstatus_to_exitcode(status)
        else:
            self.status = self.main.wait()
            os.kill(self.fork_pid, SIGKILL)
            os.waitpid(self.fork_pid, 0)
        self.main = None
        return True

    def supervise(self) -> None:
        """Record an unexpected exit of kubelet, and restart it when that is due."""
        if self.main and self.reap():
            cause = f"exited, status={self.status}" if self.status >= 0 else f"killed, signal={-self.status}"
            self.log(f"kubelet.service: Main process {cause}")
            self.restart_at = time.monotonic() + RESTART_SEC
        elif self.restart_at and time.monotonic() >= self.restart_at:
            self.restarts += 1
            self.start()

    def log(self, text: str) -> None:
        """Write a line to the log in systemd's name."""
        with open(LOG, "a", encoding="utf-8") as log:
            log.write(kubelet.format_log_line("systemd[1]", text))

    @property
    def pid(self) -> int:
        """The property MainPID."""
        return self.main.pid if self.main else 0

    @property
    def active(self) -> str:
        """The property ActiveState."""
        return "active" if self.pid else "activating" if self.restart_at else "inactive"

    def properties(self) -> dict[str, str]:
        """Return the properties in the order of `systemctl show`."""
        sub_state = {"active": "running", "activating": "auto-restart", "inactive": "dead"}[self.active]
        return {
            "Restart": "always",
            "RestartUSec": f"{RESTART_SEC:.0f}s",
            "MainPID": str(self.pid),
            "NRestarts": str(self.restarts),
            "ExecMainStatus": str(self.status),
            "Id": "kubelet.service",
            "LoadState": "loaded",
            "ActiveState": self.active,
            "SubState": sub_state,
            "FragmentPath": FRAGMENT,
            "DropInPaths": " ".join(map(str, sorted(DROP_INS.glob("*.conf")))),
            "UnitFileState": "enabled",
            "NeedDaemonReload": "no" if self.environment == read_drop_ins() else "yes",
        }
