"""The commands that the journals of the hosts name, as runbook.sh printed them."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path

from etcd_renumber.reports.evidence.collected import FOLDER
from etcd_renumber.reports.evidence.journal import entry, plain_text


@dataclass(frozen=True)
class Ran:
    """One command that a phase, or its undo, has carried out. `done`: that run ended with exit 0."""

    host: str
    verb: str
    phase: str
    line: str
    done: bool = False


def commands(folder: Path, digest: str, hosts: list[str]) -> list[Ran]:
    """All of a plan's evidence, host by host. None where the journals know only steps. What is no journal is said elsewhere."""
    found: list[Ran] = []
    for host in hosts:
        path = folder / FOLDER / digest / host / "journal.jsonl"
        first = len(found)  # of the run that is being read
        for number, text in enumerate(plain_text(path).splitlines(), start=1):
            line = entry(text, path, number, [], ("at", "event", "verb", "phase", "step", "exit"))
            if line is None:
                continue
            if line["event"] == "run":
                found.append(Ran(host, line["verb"], line["phase"], line["step"]))
            elif line["event"] == "end":
                found[first:] = [replace(ran, done=line["exit"] == 0) for ran in found[first:]]
            if line["event"] in ("begin", "end"):  # one that was killed has no end
                first = len(found)
    return found
