"""All members killed under sixteen writers, all addresses changed: four ways back, what each loses, needs and changes."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench.earlier import RELEASED, ROOT, unpacked

CASES = ((20, "3.4"), (20, "3.5"), (200, "3.5"))  # mebibytes before the crash, etcd
WAYS = ("article", "restore", "bridge of before", "reconnect")


def table() -> Iterator[str]:
    """Markdown: a row a way, for each size."""
    yield "| data | etcd | way | acknowledged | lost | first new write after | commands | files changed |"
    yield "|---|---|---|---|---|---|---|---|"
    with tempfile.TemporaryDirectory() as tmp:
        before = unpacked(RELEASED, Path(tmp))
        if before:  # it has the etcd that lies in this checkout
            (before / ".cache").symlink_to(ROOT / ".cache")
        for size, version in CASES:
            for way in WAYS:
                tree = before if way == "bridge of before" else ROOT
                row = measured(tree, way, version, size) if tree else ["not compared"]
                yield f"| {size} MiB | {version} | {way} | {' | '.join(map(str, row))} |"


def measured(tree: Path, way: str, version: str, mebibytes: int) -> list[str]:
    """The figures of crash_alone.py, by a process that finds its packages there."""
    env = {**os.environ, "PYTHONPATH": f"{tree}/generator:{tree}"}
    words = [sys.executable, str(ROOT / "bench" / "crash_alone.py"), way, version, str(mebibytes)]
    ran = subprocess.run(words, env=env, cwd=tree, stdout=subprocess.PIPE, text=True, check=True)
    acked, lost, back, commands, files = json.loads(ran.stdout.splitlines()[-1])
    return [str(acked), str(lost), f"{back} s", str(commands), str(files)]
