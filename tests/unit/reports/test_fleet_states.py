"""The fleet report takes the state of a cluster from the exit status that the playbook has saved."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from etcd_renumber.export.ansible import export_fleet
from etcd_renumber.model.checksums import digest_of
from etcd_renumber.reports.fleet_report import write_fleet_report
from harness.paths import ROOT

FOLDER = ROOT / "out/three-masters"
RESULT_UNKNOWN = "run.sh: it was started and may still be running [result-unknown]\n"
PREFLIGHT = {"at": "2030-01-02T03:00:00.000Z", "verb": "apply", "phase": "preflight", "step": "", "exit": 0}
# The content of run.log, and whether the cluster has stopped.
LOGS = {
    "killed without a message": ("== Step 2\n\nexit_status=137\n", True),
    "flock in another language": ("\nflock: Sperre konnte nicht erlangt werden\nexit_status=1\n", True),
    "ended at --to after a line like an error": ("run.sh: output of address_command\n\nexit_status=0\n", False),
    "jump host lost in the second run": (f"\nexit_status=0\n{RESULT_UNKNOWN}", True),
    "playbook of 0.3.0, failed": ("\nflock: failed to get lock\n", True),
    "playbook of 0.3.0, ended at --to": ("flock: getting lock took 0.000004 seconds\n== line 1\n\n", False),
}


@pytest.mark.parametrize("case", LOGS)
def test_the_state_follows_the_exit_status(case: str, tmp_path: Path) -> None:
    log, has_stopped = LOGS[case]
    export_fleet([FOLDER], tmp_path)
    fetched = tmp_path / "fetched/three-masters" / digest_of((FOLDER / "change.json").read_bytes())
    fetched.mkdir(parents=True)
    (fetched / "run.log").write_text(log)
    assert write_fleet_report(tmp_path) == {"stopped" if has_stopped else "not started": 1}

    journal = fetched / "hosts/master1/journal.jsonl"
    journal.parent.mkdir(parents=True)
    journal.write_text("".join(json.dumps(PREFLIGHT | {"event": event}) + "\n" for event in ("begin", "end")))
    assert write_fleet_report(tmp_path) == {"stopped" if has_stopped else "in progress": 1}
