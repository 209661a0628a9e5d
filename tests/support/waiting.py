"""Polls a condition until it is true."""

from __future__ import annotations

import time
from collections.abc import Callable


def wait_for(
    condition: Callable[[], bool],
    description: str,
    seconds: float = 60,
    details: Callable[[], str] = str,
    interval: float = 0.05,
) -> None:
    """Wait until the condition is true. On a timeout, fail with the description and the result of `details`."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"not within {seconds:g} s: {description}\n{details()}"
        time.sleep(interval)


def wait_for_cluster(
    description: str, seconds: float, condition: Callable[[], bool], details: Callable[[], str] = str
) -> None:
    """Wait for a condition that queries a lab cluster. Such a query is expensive, so it runs less often."""
    wait_for(condition, description, seconds, details, interval=0.5)
