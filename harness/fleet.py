"""The input of many different clusters, made from the example."""

from __future__ import annotations

from pathlib import Path

from harness.paths import EXAMPLE


def copy_example(tmp: Path, number: int) -> Path:
    """Copy the example to `tmp`, with a name and subnets that depend on `number`. Return its mapping."""
    octets = f"{number // 250}.{number % 250}"
    for path in filter(Path.is_file, EXAMPLE.rglob("*")):
        target = tmp / path.relative_to(EXAMPLE)
        target.parent.mkdir(parents=True, exist_ok=True)
        text = path.read_text(encoding="utf-8").replace("three-masters", f"c{number}")
        target.write_text(
            text.replace("192.168.100.", f"10.{octets}.").replace("192.168.110.", f"11.{octets}."), encoding="utf-8"
        )
    return tmp / "mapping.yaml"
