"""A fake systemd service that starts, supervises and restarts a real etcd according to its unit file.

With Type=notify, etcd reports through a socket that it is ready, which it does once it has a leader. Until then the
service is activating. As with systemd, it is killed and restarted after 90 s.
"""

from __future__ import annotations

import os
import socket
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGTERM

from etcd_renumber.manifests.systemd_service import unit_of
from etcd_renumber.manifests.systemd_syntax import effective_settings, parse_service_section
from etcd_renumber.model.etcd_config import Unit
from etcd_renumber.rehearsal.simulated.kubelet import format_log_line
from etcd_renumber.rehearsal.simulated.pods import program_of

FOLDER = Path("/etc/systemd/system")
RUN = Path("/run/units")
# systemd's defaults for TimeoutStartSec, TimeoutStopSec and RestartSec.
START_LIMIT = 90.0
STOP_LIMIT = 90.0
RESTART_SEC = 0.1
RESTARTS = {"always": ("exit", "signal", "clean"), "on-failure": ("exit", "signal"), "on-abnormal": ("signal",)}


@dataclass
class EtcdService:
    """A service. `text` is the unit file at the last reload. The environment file is read at every start."""

    name: str
    text: str = ""
    main: subprocess.Popen[bytes] | None = None
    ready: bool = False
    failed: bool = False
    began: float = 0.0
    restart_at: float = 0.0
    restarts: int = 0
    status: int = 0
    socket: socket.socket | None = field(default=None, repr=False)

    def __post_init__(self) -> None:
        self.reload()

    @property
    def file(self) -> Path:
        """The unit file."""
        return FOLDER / self.name

    def reload(self) -> None:
        """Read the unit file again, as daemon-reload does."""
        self.text = self.file.read_text(encoding="utf-8") if self.file.exists() else ""

    def setting(self, name: str, default: str = "") -> str:
        """Return the last value of a setting in the section [Service]."""
        settings = effective_settings(parse_service_section(self.text), name)
        return settings[-1].value if settings else default

    @property
    def env_path(self) -> Path | None:
        """The environment file, if there is one."""
        path = self.setting("EnvironmentFile").removeprefix("-")
        return Path(path.replace("%p", self.name.removesuffix(".service"))) if path else None

    def _ignore_errors(self) -> str:
        return "yes" if self.setting("EnvironmentFile").startswith("-") else "no"

    def command(self) -> Unit | None:
        """Return what to start, or None if a required file is missing or invalid."""
        path = self.env_path
        if path and not path.exists() and self._ignore_errors() == "no":
            self.log(f"{self.name}: Failed to load environment files: No such file or directory")
            return None
        files = {self.name: self.text} | ({"etcd.env": path.read_text("utf-8")} if path and path.exists() else {})
        unit, problems = unit_of(files, str(FOLDER))
        for problem in problems:
            self.log(f"{self.name}: {problem.fact}")
        return unit

    def start(self, wait: bool = True) -> None:
        """Start etcd unless it runs. With `wait`, wait until it is ready or has exited."""
        if not self.main:
            self._start()
        while wait and self.main and not self.ready:
            self.supervise()
            time.sleep(0.02)

    def _start(self) -> None:
        self.restart_at = 0.0
        self.ready = False
        self.began = time.monotonic()
        unit = self.command()
        self.failed = unit is None
        if unit is None:
            return
        path = RUN / f"{self.name}.notify"
        path.unlink(missing_ok=True)
        if self.socket:
            self.socket.close()
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.socket.bind(str(path))
        env = {"PATH": os.environ["PATH"], **unit.variables, "NOTIFY_SOCKET": str(path)}
        self.log(f"Starting {self.name} - etcd...")
        with open(RUN / f"{self.name}.log", "ab") as log:
            self.main = subprocess.Popen(
                [unit.program, *unit.arguments],
                executable=program_of("etcd"),
                env=env,
                cwd="/",
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def stop(self) -> None:
        """Stop etcd with SIGTERM, or with SIGKILL after the time limit. It is not restarted."""
        self.restart_at = 0.0
        self.failed = False
        deadline = time.monotonic() + STOP_LIMIT
        if not self.main:
            return
        self.main.send_signal(SIGTERM)
        self.main.send_signal(SIGCONT)
        while self.main.poll() is None:
            if time.monotonic() > deadline:
                self.main.send_signal(SIGKILL)
            time.sleep(0.005)
        self.main = None
        self.ready = False
        self.log(f"Stopped {self.name} - etcd.")

    def supervise(self) -> None:
        """Record whether etcd is ready or has exited, and restart it when that is due."""
        if self.socket and not self.ready and b"READY=1" in self._read_notification():
            self.ready = True
            self.log(f"Started {self.name} - etcd.")
        if self.main and not self.ready and time.monotonic() > self.began + START_LIMIT:
            self.log(f"{self.name}: start operation timed out. Terminating.")
            self.main.kill()
            self.main.wait()
        if self.main and self.main.poll() is not None:
            self.status = self.main.returncode
            cause = "clean" if self.status == 0 else "exit" if self.status > 0 else "signal"
            self.log(f"{self.name}: Main process exited, {cause}, status={abs(self.status)}")
            self.main = None
            self.ready = False
            restarts = cause in RESTARTS.get(self.setting("Restart", "no"), ())
            self.failed = not restarts and cause != "clean"
            self.restart_at = time.monotonic() + self._restart_seconds() if restarts else 0.0
        elif not self.main and self.restart_at and time.monotonic() >= self.restart_at:
            self.restarts += 1
            self._start()

    def _read_notification(self) -> bytes:
        assert self.socket
        try:
            return self.socket.recv(4096)
        except OSError:
            return b""

    def _restart_seconds(self) -> float:
        return float(self.setting("RestartSec", str(RESTART_SEC)).removesuffix("s"))

    def log(self, text: str) -> None:
        """Write a line to the log in systemd's name."""
        with open(RUN / f"{self.name}.log", "a", encoding="utf-8") as log:
            log.write(format_log_line("systemd[1]", text))

    @property
    def active(self) -> str:
        """The property ActiveState."""
        if self.main:
            return "active" if self.ready else "activating"
        return "activating" if self.restart_at else "failed" if self.failed else "inactive"

    def properties(self) -> dict[str, str]:
        """Return the properties in the order of `systemctl show`."""
        exists = self.file.exists()
        return {
            "Restart": self.setting("Restart", "no"),
            "MainPID": str(self.main.pid if self.main else 0),
            "NRestarts": str(self.restarts),
            "ExecMainStatus": str(abs(self.status)),
            "EnvironmentFiles": f"{self.env_path} (ignore_errors={self._ignore_errors()})" if self.env_path else "",
            "Id": self.name,
            "LoadState": "loaded" if self.text else "not-found",
            "ActiveState": self.active,
            "FragmentPath": str(self.file) if self.text else "",
            "UnitFileState": "enabled",
            "NeedDaemonReload": "yes" if self.text != (self.file.read_text("utf-8") if exists else "") else "no",
        }
