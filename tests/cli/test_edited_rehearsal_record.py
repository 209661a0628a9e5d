"""A damaged rehearsal/run.json counts as no rehearsal, and does not crash a command."""

import json
from pathlib import Path

import pytest

from tests.support.release_archives import run_command, unpack


@pytest.mark.parametrize(
    ("key", "value"),
    [("load", None), ("faults", 7), ("began", None), ("seconds", "long"), ("lines", [None]), ("versions", [])],
)
def test_a_value_of_the_wrong_type_counts_as_no_rehearsal(key: str, value: object, tmp_path: Path) -> None:
    folder = unpack("0.3.0", "finished/out/test", tmp_path)
    record = folder / "rehearsal/run.json"
    record.write_text(json.dumps(json.loads(record.read_text(encoding="utf-8")) | {key: value}))

    problems = json.loads(run_command(0, "review", folder, "--json").stdout)["problems"]
    assert "not-rehearsed" in {problem["code"] for problem in problems}
    run_command(0, "report", folder)
