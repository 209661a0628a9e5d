"""Measures a rehearsal of three members from the command to its report, for each method."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from etcd_renumber.rehearsal.options import Options
from etcd_renumber.rehearsal.simulated_rehearsal import rehearse_on_fakes
from harness.etcd import etcd_folder
from harness.scenario import hosts, make_scenario

CASES = (("rolling", False), ("bridge", True), ("restore", False))
VERSIONS = ("3.4", "3.5")


def measure(method: str, crash: bool, version: str) -> tuple[float, float, int]:
    """Return the total seconds, the seconds of the steps alone, and the number of acknowledged writes.

    Raises AssertionError if the rehearsal does not pass.
    """
    with tempfile.TemporaryDirectory() as tmp:
        folder = make_scenario(Path(tmp), hosts(3), version=version, method=method).folder
        began = time.monotonic()
        run = rehearse_on_fakes(folder, Options(str(etcd_folder(version)), crash=crash), lambda progress: None)
        seconds = time.monotonic() - began
    assert run.passed and run.load, run.faults
    return seconds, run.seconds, run.load.acked


def table() -> Iterator[str]:
    """Yield a Markdown table with a row for each method and version."""
    yield "| method | etcd | seconds | seconds in steps | acknowledged writes | lost writes |"
    yield "|---|---|---|---|---|---|"
    for method, crash in CASES:
        for version in VERSIONS:
            seconds, step_seconds, acked = measure(method, crash, version)
            title = f"{method}, --crash" if crash else method
            yield f"| {title} | {version} | {seconds:.0f} | {step_seconds:.0f} | {acked:,} | 0 |"
