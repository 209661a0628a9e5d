"""Processes in namespaces: starting them, collecting their output, finding them and killing them."""

from __future__ import annotations

import os
import selectors
import signal
import subprocess
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

# The kernel cuts the name of a process to this length.
NAME_LENGTH = 15


@dataclass(frozen=True)
class CommandResult:
    """A finished command. `exit` is 128 + N after signal N. `text` has both streams in the order of arrival."""

    argv: tuple[str, ...]
    exit: int
    out: str
    err: str
    text: str
    seconds: float


def child_pids(pid: int) -> list[int]:
    """Return the children of a process. All process IDs are those of this PID namespace."""
    pids = []
    for other in filter(str.isdecimal, os.listdir("/proc")):
        try:
            fields = Path(f"/proc/{other}/stat").read_text(errors="replace").rsplit(")", 1)[1].split()
        except OSError:
            continue
        if int(fields[1]) == pid:
            pids.append(int(other))
    return sorted(pids)


@dataclass
class RunningCommand:
    """A started command. If `forks` is set, `popen` is nsenter and the command is its child."""

    argv: tuple[str, ...]
    popen: subprocess.Popen[bytes]
    started: float
    forks: bool = True
    chunks: list[tuple[int, bytes]] = field(default_factory=list)
    reader: threading.Thread | None = None
    # When both streams were closed. It is 0 while a process has one of them open.
    streams_closed: float = 0.0

    @property
    def pid(self) -> int:
        """The command's own process ID as seen from outside, or 0 after it has exited."""
        if not self.forks:
            return self.popen.pid if self.popen.poll() is None else 0
        deadline = time.monotonic() + 5
        while self.popen.poll() is None and time.monotonic() < deadline:
            if pids := child_pids(self.popen.pid):
                return pids[0]
            time.sleep(0.002)
        return 0

    @property
    def is_running(self) -> bool:
        """Whether the command has not exited yet."""
        return self.popen.poll() is None

    def kill(self, number: int = signal.SIGKILL) -> None:
        """Signal only the command. As on a real host, the host's first process adopts its children."""
        if pid := self.pid:
            os.kill(pid, number)

    def kill_all(self, number: int = signal.SIGKILL) -> None:
        """Signal the command and everything it started that has not left its process group."""
        try:
            os.killpg(self.popen.pid, number)
        except ProcessLookupError:
            return

    def wait(self, timeout: float = 60) -> CommandResult:
        """Wait for the command to exit. After `timeout` seconds, kill it and raise TimeoutError with its output."""
        try:
            status = self.popen.wait(timeout)
        except subprocess.TimeoutExpired:
            self.kill_all()
            self.popen.wait()
            text = self._text(None)
            raise TimeoutError(f"{' '.join(self.argv)}: timed out after {timeout} s; its output:\n{text}") from None
        exited = time.monotonic()
        if self.reader:
            # A child that outlives the command may keep a stream open forever.
            self.reader.join(0.5)
        # The command may have exited long before this method was called.
        seconds = min(exited, self.streams_closed or exited) - self.started
        exit_status = status if status >= 0 else 128 - status
        return CommandResult(self.argv, exit_status, self._text(1), self._text(2), self._text(None), seconds)

    def _text(self, stream: int | None) -> str:
        kept = [chunk for number, chunk in list(self.chunks) if stream in (None, number)]
        return b"".join(kept).decode(errors="replace")

    @property
    def text(self) -> str:
        """The output so far."""
        return self._text(None)


def start(
    argv: Sequence[str], prefix: Sequence[str] = (), env: Mapping[str, str] | None = None, stdin: str | None = None
) -> RunningCommand:
    """Start a command in its own session. `prefix` is usually nsenter. `env` is the whole environment."""
    popen = subprocess.Popen(
        [*prefix, *argv],
        stdin=subprocess.DEVNULL if stdin is None else subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env=None if env is None else dict(env),
        start_new_session=True,
    )
    running = RunningCommand(tuple(argv), popen, time.monotonic(), forks="--pid" in prefix)
    assert popen.stdout and popen.stderr
    running.reader = threading.Thread(target=_read_streams, args=(popen.stdout, popen.stderr, running), daemon=True)
    running.reader.start()
    if stdin is not None:
        assert popen.stdin
        popen.stdin.write(stdin.encode())
        popen.stdin.close()
    return running


def _read_streams(out: IO[bytes], err: IO[bytes], running: RunningCommand) -> None:
    """Collect the output until both streams are closed."""
    with selectors.DefaultSelector() as selector, out, err:
        selector.register(out, selectors.EVENT_READ, 1)
        selector.register(err, selectors.EVENT_READ, 2)
        while selector.get_map():
            for key, _ in selector.select():
                chunk = os.read(key.fd, 65536)
                if chunk:
                    running.chunks.append((key.data, chunk))
                else:
                    selector.unregister(key.fileobj)
    running.streams_closed = time.monotonic()


def running_name_of(pid: int) -> str:
    """Return the name of a process, or "" if it does not exist or is a zombie."""
    try:
        stat = Path(f"/proc/{pid}/stat").read_text(errors="replace")
    except OSError:
        return ""
    name, fields = stat.split("(", 1)[1].rsplit(")", 1)
    return "" if fields.split()[0] == "Z" else name


def find_processes(name: str, neighbour: int, kind: str) -> list[int]:
    """Return the processes called `name` that share the namespace `kind`, such as "net", with process `neighbour`."""
    namespace = os.readlink(f"/proc/{neighbour}/ns/{kind}")
    pids = []
    for pid in map(int, filter(str.isdecimal, os.listdir("/proc"))):
        # The link is read first. Reading a file of every process would slow down the cluster that is measured.
        with suppress(OSError):
            if os.readlink(f"/proc/{pid}/ns/{kind}") == namespace and running_name_of(pid) == name[:NAME_LENGTH]:
                pids.append(pid)
    return sorted(pids)


def wait_for_exit(pid: int, seconds: float) -> bool:
    """Wait until a process is gone or is a zombie. Return False if it still runs after this time."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        if not running_name_of(pid):
            return True
        time.sleep(0.01)
    return False
