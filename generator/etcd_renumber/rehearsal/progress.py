"""Progress reports of a running rehearsal."""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

BAR_WIDTH = 20
# The elapsed time with which a lab cluster begins its log lines, for example "  12.5 s  ".
ELAPSED_PREFIX = re.compile(r"^ *[\d.]+ s  ")


@dataclass(frozen=True)
class Progress:
    """The state of the current step. It is reported many times per second."""

    number: int
    total: int
    host: str
    activity: str
    # The time since the step began.
    seconds: float
    # The number of acknowledged writes so far.
    acked: int
    # The exit status, or None while the step is running.
    exit: int | None = None


ProgressCallback = Callable[[Progress], None]


def setup_progress(message: str) -> Progress:
    """Return a report about the work before the first step."""
    return Progress(number=0, total=0, host="", activity=message, seconds=0, acked=0, exit=0)


class ProgressBar:
    """A context manager that reports a progress bar every second, because one setup action can take a minute."""

    def __init__(self, on_progress: ProgressCallback, expected_seconds: float) -> None:
        self._on_progress = on_progress
        self._expected_seconds = expected_seconds
        self._activity = ""
        self._start_time = time.monotonic()
        self._finished = threading.Event()
        self._thread = threading.Thread(target=self._report_until_finished, daemon=True)

    def __enter__(self) -> ProgressBar:
        self._thread.start()
        return self

    def __exit__(self, *exception: object) -> None:
        self._finished.set()
        self._thread.join(2)

    def set_activity(self, log_line: str) -> None:
        """Show this line next to the bar. Its elapsed time is removed, because the bar shows its own."""
        self._activity = ELAPSED_PREFIX.sub("", log_line)

    def _report_until_finished(self) -> None:
        while not self._finished.is_set():
            seconds = time.monotonic() - self._start_time
            self._on_progress(setup_progress(format_bar(seconds, self._expected_seconds, self._activity)))
            self._finished.wait(1)


def format_bar(seconds: float, expected_seconds: float, activity: str) -> str:
    """Return a line such as "[####................] 1:20 of about 6 min  master2: kubeadm join"."""
    filled = min(BAR_WIDTH, int(BAR_WIDTH * seconds / expected_seconds))
    bar = "#" * filled + "." * (BAR_WIDTH - filled)
    elapsed = f"{int(seconds) // 60}:{int(seconds) % 60:02}"
    return f"[{bar}] {elapsed} of about {expected_seconds / 60:.0f} min  {activity}".rstrip()
