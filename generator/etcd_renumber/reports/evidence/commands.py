"""Reads the commands that runbook.sh recorded in the hosts' journals."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path

from etcd_renumber.reports.evidence.journal import JOURNAL_KEYS, parse_entry, read_untrusted_text
from etcd_renumber.reports.evidence.reader import EVIDENCE_FOLDER


@dataclass(frozen=True)
class JournalCommand:
    """One command that a phase or its undo has run. `done` is true if that run of the phase exited with status 0."""

    host: str
    verb: str
    phase: str
    line: str
    done: bool = False


def read_commands(folder: Path, digest: str, hosts: list[str]) -> list[JournalCommand]:
    """Return the commands in a plan's evidence, host by host.

    Older journals record only steps, and give no commands. Invalid lines are skipped, because `read_evidence` reports
    them.
    """
    commands: list[JournalCommand] = []
    for host in hosts:
        path = folder / EVIDENCE_FOLDER / digest / host / "journal.jsonl"
        # The index of the first command of the run that is being read.
        run_start = len(commands)
        for number, text in enumerate(read_untrusted_text(path).splitlines(), start=1):
            line = parse_entry(text, path, number, [], JOURNAL_KEYS)
            if line is None:
                continue
            if line["event"] == "run":
                commands.append(JournalCommand(host, line["verb"], line["phase"], line["step"]))
            elif line["event"] == "end":
                commands[run_start:] = [replace(command, done=line["exit"] == 0) for command in commands[run_start:]]
            # A run that was killed has no end, so the next "begin" also closes it.
            if line["event"] in ("begin", "end"):
                run_start = len(commands)
    return commands
