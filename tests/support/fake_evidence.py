"""Simulated evidence of a change, and the fixture `fake_evidence` that provides it."""

from __future__ import annotations

import json
from datetime import datetime, timedelta, timezone
from pathlib import Path

import pytest

from etcd_renumber.model.checksums import sha256
from etcd_renumber.reports.change_report import render_change_report
from harness.scenario import Scenario, hosts, make_scenario

NAMES = ("master1", "master2", "master3")
START = datetime(2030, 1, 2, 3, 0, 0, tzinfo=timezone.utc)


class FakeEvidence:
    """Evidence as run.sh would have collected it, with one step per minute."""

    def __init__(self, scenario: Scenario) -> None:
        self.scenario = scenario
        self.directory = scenario.folder / "evidence" / scenario.change.digest
        self.run_counts = dict.fromkeys((step.host for step in scenario.change.order), 0)
        for name in self.run_counts:
            (self.directory / name / "output").mkdir(parents=True)
        for step in scenario.change.order:
            if step.phase == "prepare":
                (self.directory / step.host / "before.txt").write_text(self.members("old"))
            # The steps of a batch run at the same time.
            at = START + timedelta(minutes=step.batch or step.line)
            self.log_event(step.line, step.host, step.phase or step.action, at, "begin")
            if step.kind == "phase":
                self.run(step.host, step.phase, at)
            self.log_event(step.line, step.host, step.phase or step.action, at + timedelta(seconds=31), "end")

    def log_event(self, line: int, host: str, name: str, at: datetime, event: str, exit_status: int = 0) -> None:
        data = {
            "at": timestamp(at),
            "event": event,
            "line": line,
            "host": host,
            "what": name,
            "exit": exit_status,
            "by": "ann@jump",
        }
        append_line(self.directory / "run.jsonl", json.dumps(data))

    def run(
        self, host: str, phase: str, at: datetime, exit_status: int = 0, verb: str = "apply", *, by_hand: bool = False
    ) -> None:
        """Record a run of 30 seconds, with its output unless it was run by hand."""
        self.run_counts[host] += 1
        run = self.directory / host / "output" / f"{self.run_counts[host]:03}-{verb}-{phase}"
        begin, end = at + timedelta(milliseconds=200), at + timedelta(seconds=30)
        self.journal(host, "begin", verb, phase, begin, 0)
        self.journal(host, "end", verb, phase, end, exit_status)
        if by_hand:
            return
        run.with_suffix(".run").write_text(
            f"at={timestamp(at)}\nby=ann@jump\nwords={verb} {phase}\nend={timestamp(end + timedelta(seconds=1))}\n"
        )
        output = f"    apply {phase} on {host}: done, 7 commands run\n" if exit_status == 0 else ""
        run.with_suffix(".out").write_text(
            self.ticket(host) + output if phase == "finish" and host in NAMES else output
        )
        run.with_suffix(".err").write_text(
            "" if exit_status == 0 else "\nrunbook.sh: no disk\nrunbook.sh: hint: buy one\n"
        )
        run.with_suffix(".exit").write_text(f"{exit_status}\n")

    def journal(self, host: str, event: str, verb: str, phase: str, at: datetime, exit_status: int) -> None:
        data = {"at": timestamp(at), "event": event, "verb": verb, "phase": phase, "step": "", "result": "held"}
        append_line(
            self.directory / host / "journal.jsonl",
            json.dumps({**data, "exit": exit_status, "ms": 1}, separators=(",", ":")),
        )

    def members(self, side: str, prefix: str = "") -> str:
        rows = ["cluster 6bd655b0e74c0eaf"]
        rows += [
            f"member c2bde6fe848e75b{n} {m.name} https://{getattr(m, side)}:2380"
            for n, m in enumerate(self.scenario.members)
        ]
        rows += [
            f"status {m.name} version=3.5.16 revision={len(side)}00 term=2 alarms=[]" for m in self.scenario.members
        ]
        return "".join(f"{prefix}{row}\n" for row in rows)

    def ticket(self, host: str) -> str:
        checksum = sha256((self.scenario.host_folder(host) / "SHA256SUMS").read_bytes())
        return (
            f"----- etcd-renumber test CHG-1, {host} -----\n"
            f"digest {self.scenario.change.digest}, this folder sha256 {checksum}\n"
            f"{self.members('old', 'before: ')}{self.members('new', 'after:  ')}----- end -----\n"
        )

    def output(self, host: str, phase: str) -> str:
        """Return the path of the latest output of a phase, relative to the evidence and without its suffix."""
        latest = max((self.directory / host / "output").glob(f"*-apply-{phase}.run"))
        return str(latest.relative_to(self.directory).with_suffix(""))

    def step(self, host: str, phase: str) -> int:
        """Return the number of the first step with this phase. It is also the minute in which that step began."""
        return next(step.line for step in self.scenario.change.order if (step.host, step.phase) == (host, phase))

    def edit(self, name: str, old: str, new: str) -> None:
        path = self.directory / name
        text = path.read_text()
        assert old in text
        path.write_text(text.replace(old, new))


def timestamp(at: datetime) -> str:
    return at.strftime("%Y-%m-%dT%H:%M:%S.") + f"{at.microsecond // 1000:03}Z"


def append_line(path: Path, line: str) -> None:
    with path.open("a") as file:
        file.write(line + "\n")


@pytest.fixture
def fake_evidence(tmp_path: Path) -> FakeEvidence:
    return FakeEvidence(make_scenario(tmp_path, hosts(3), objects="kubeadm"))  # The phase `cluster` runs twice.


def report_of(evidence: FakeEvidence) -> str:
    return render_change_report(evidence.scenario.folder)[0]["REPORT.md"]


def warnings_and_errors(evidence: FakeEvidence) -> list[str]:
    return [p.fact for p in render_change_report(evidence.scenario.folder)[1] if p.severity != "note"]
