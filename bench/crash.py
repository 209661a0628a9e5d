"""Compares recovery procedures after all members are killed under sixteen writers and all addresses change."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator

from harness.paths import ROOT

# The size of the database in MiB, and the etcd version.
CASES = ((20, "3.4"), (20, "3.5"), (200, "3.5"))
WAYS = ("copy one database", "restore", "reconnect")


def table() -> Iterator[str]:
    """Yield a Markdown table with a row for each procedure and database size."""
    yield "| data | etcd | way | acknowledged | lost | first new write after | commands | files changed |"
    yield "|---|---|---|---|---|---|---|---|"
    for size, version in CASES:
        for way in WAYS:
            yield f"| {size} MiB | {version} | {way} | {' | '.join(measured(way, version, size))} |"


def measured(way: str, version: str, mebibytes: int) -> list[str]:
    """Return the results of crash_alone.py."""
    words = [sys.executable, "-m", "bench.crash_alone", way, version, str(mebibytes)]
    ran = subprocess.run(words, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True)
    acked, lost, back, commands, files = json.loads(ran.stdout.splitlines()[-1])
    return [str(acked), str(lost), f"{back} s", str(commands), str(files)]
