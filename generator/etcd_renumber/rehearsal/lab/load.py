"""A write load on a lab cluster: it starts the process in load_writer.py and keeps the statistics."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
import threading
import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from itertools import pairwise

from etcd_renumber.rehearsal.lab.certificates import KeyPair
from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.lab.namespaces import PATH, PYTHON_ENVIRONMENT, Namespaces

WRITER_MODULE = f"{__package__}.load_writer"


class WriteLoad:
    """The processes of a load, and what they have reported. Times are seconds on the monotonic clock.

    `read_stored_keys` returns the keys that the cluster has. `wait_timeout` is the default of `wait_for`.
    `stop_timeout` is how long a process may take to finish its requests.
    """

    def __init__(
        self, read_stored_keys: Callable[[], Collection[str]], wait_timeout: float, stop_timeout: float
    ) -> None:
        self.read_stored_keys = read_stored_keys
        self.wait_timeout = wait_timeout
        self.stop_timeout = stop_timeout
        # The key and the time of each acknowledged write.
        self.acked: list[tuple[str, float]] = []
        # The time and the error of each write that was sent but not acknowledged. It may have been stored.
        self.failed: list[tuple[float, str]] = []
        # The failed API writes that reached the time limit.
        self.unanswered: list[tuple[float, str]] = []
        # The time and the error of each connection that could not be established.
        self.refused: list[tuple[float, str]] = []
        # The linearizable reads from etcd: how many succeeded, how many failed, and which returned old data.
        self.read = 0
        self.unread = 0
        self.stale_reads: list[tuple[float, str]] = []
        # The events of a watcher: kind, time, subject and new state.
        self.changes: list[tuple[str, float, str, str]] = []
        # While `began` is 0, gaps count from the first acknowledged write.
        self.began = 0.0
        self.stopped = 0.0
        self.paused = False
        self.processes: list[subprocess.Popen[str]] = []
        self.listeners: list[threading.Thread] = []

    # -- processes

    @property
    def process(self) -> subprocess.Popen[str]:
        """The writing process, which must be started last."""
        return self.processes[-1]

    def start(self, module: str, namespaces: Namespaces, client: KeyPair, options: Mapping[str, object]) -> None:
        """Run a module in a network namespace, and record the events that it prints."""
        with tempfile.NamedTemporaryFile("w", suffix=".pem") as pem:
            pem.write(client.key + client.crt)
            pem.flush()
            process = subprocess.Popen(
                [*namespaces.enter("net"), sys.executable, "-m", module, json.dumps({**options, "client": pem.name})],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                env=PYTHON_ENVIRONMENT | {"PATH": PATH, "LC_ALL": "C"},
                text=True,
                start_new_session=True,
            )
            self.processes.append(process)
            assert process.stdout
            # The process prints "ready" when it has read the certificate.
            process.stdout.readline()
        listener = threading.Thread(target=self._record_events, args=(process,), daemon=True)
        self.listeners.append(listener)
        listener.start()

    def _record_events(self, process: subprocess.Popen[str]) -> None:
        assert process.stdout
        for line in process.stdout:
            kind, at, text = line.rstrip("\n").split(" ", 2)
            self._record(kind, float(at), text)

    def _record(self, kind: str, at: float, text: str) -> None:
        if kind == "acked":
            self.acked.append((text, at))
        elif kind == "failed":
            self.failed.append((at, text))
        elif kind == "timeout":
            self.failed.append((at, text))
            self.unanswered.append((at, text))
        elif kind == "refused":
            self.refused.append((at, text))
        elif kind == "read":
            self.read += 1
        elif kind == "unread":
            self.unread += 1
        elif kind == "stale":
            self.stale_reads.append((at, text))
        else:
            subject, _, state = text.partition(" ")
            self.changes.append((kind, at, subject, state))

    def send(self, command: str) -> None:
        """Send "+URL", "-URL", "pause" or "resume" to the writing process."""
        if command in ("pause", "resume"):
            self.paused = command == "pause"
        assert self.process.stdin
        with suppress(BrokenPipeError):
            self.process.stdin.write(f"{command}\n")
            self.process.stdin.flush()

    def wait_for(self, count: int, seconds: float | None = None) -> None:
        """Wait until `count` more writes are acknowledged. Raises TimeoutError with the last failures."""
        wanted = len(self.acked) + count
        deadline = time.monotonic() + (self.wait_timeout if seconds is None else seconds)
        while len(self.acked) < wanted:
            if time.monotonic() > deadline or self.process.poll() is not None:
                raise TimeoutError(
                    f"timed out waiting for {count} acknowledged writes; {len(self.refused)} refused connections, "
                    f"last {self.refused[-2:]}; last failed writes {self.failed[-3:]}"
                )
            time.sleep(0.01)

    def stop(self) -> None:
        """Let the current requests finish, then end the processes. A second call does nothing."""
        if self.stopped:
            return
        self.stopped = time.monotonic()
        for process in reversed(self.processes):
            assert process.stdin
            process.stdin.close()
        for process, listener in zip(self.processes, self.listeners, strict=True):
            try:
                process.wait(self.stop_timeout)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
            listener.join(5)
            assert process.stdout
            process.stdout.close()

    # -- statistics

    def gaps(self, since: float | None = None, until: float | None = None) -> list[tuple[float, float]]:
        """Return the start and the length of each period without an acknowledged write, the longest first.

        The periods after `since` and before `until` are included. The default is the whole duration of the load.
        """
        times = sorted(at for _, at in self.acked)
        first = since or self.began
        if not first:
            if not times:
                return [(0.0, float("inf"))]
            first = times[0]
        last = until or self.stopped or time.monotonic()
        inside = times[bisect_left(times, first) : bisect_right(times, last)]
        gaps = [(before, after - before) for before, after in pairwise([first, *inside, max(first, last)])]
        return sorted(gaps, key=lambda gap: -gap[1])

    def largest_gap(self, since: float | None = None, until: float | None = None) -> float:
        """Return the length of the longest gap in seconds."""
        return self.gaps(since, until)[0][1]

    def lost(self) -> list[str]:
        """Return the acknowledged keys that the cluster does not have."""
        stored = self.read_stored_keys()
        return [key for key, _ in self.acked if key not in stored]


@contextmanager
def etcd_load(
    namespaces: Namespaces,
    members: Sequence[LabHost],
    urls: Sequence[str],
    client: KeyPair,
    writers: int,
    rate: float,
    api_path: str = "/v3",
) -> Iterator[WriteLoad]:
    """Write `rate` keys a second to etcd until the block ends. It begins after the first successful writes."""
    load = WriteLoad(partial(_read_etcd_keys, members), wait_timeout=20, stop_timeout=5)
    options = {"target": "etcd", "urls": list(urls), "api_path": api_path, "writers": writers, "rate": rate}
    load.start(WRITER_MODULE, namespaces, client, options)
    try:
        load.wait_for(writers)
        yield load
    finally:
        load.stop()


def _read_etcd_keys(members: Sequence[LabHost]) -> set[str]:
    """Return the load's keys that have the right value, from a linearizable read."""
    for member in members:
        result = member.etcdctl("get", "--prefix", "w", "--consistency=l", "--order=ASCEND", "--sort-by=KEY")
        if result.exit == 0:
            lines = result.out.splitlines()
            return {key for key, value in zip(lines[::2], lines[1::2], strict=False) if key == value}
    raise RuntimeError("no member responds to a read request")
