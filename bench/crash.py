"""Compares recovery procedures after all members are killed under sixteen writers and all addresses change."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator

from harness.paths import ROOT

# The size of the database in MiB, and the etcd version.
CASES = ((20, "3.4"), (20, "3.5"), (200, "3.5"))
PROCEDURES = ("copy one database", "restore", "reconnect")


def table() -> Iterator[str]:
    """Yield a Markdown table with a row for each procedure and database size."""
    yield "| data | etcd | procedure | acknowledged writes | lost writes | first new write after | commands | files changed |"
    yield "|---|---|---|---|---|---|---|---|"
    for size, version in CASES:
        for procedure in PROCEDURES:
            yield f"| {size} MiB | {version} | {procedure} | {' | '.join(measure(procedure, version, size))} |"


def measure(procedure: str, version: str, mebibytes: int) -> list[str]:
    """Return the results of crash_recovery.py."""
    command = [sys.executable, "-m", "bench.crash_recovery", procedure, version, str(mebibytes)]
    result = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True)
    acked, lost, recovery_seconds, commands, files = json.loads(result.stdout.splitlines()[-1])
    return [str(acked), str(lost), f"{recovery_seconds} s", str(commands), str(files)]
