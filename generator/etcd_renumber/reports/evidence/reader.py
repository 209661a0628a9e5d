"""Reads evidence/, which has the journals and the output of the hosts, and the log of run.sh.

    evidence/DIGEST/HOST/journal.jsonl, before.txt, output/NNN-VERB-PHASE.{run,out,err,exit}
    evidence/DIGEST/run.jsonl

These files come from other machines and are not trusted. Unreadable content is reported as a problem, and does not
raise an exception.
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.reports.evidence.journal import (
    JOURNAL_KEYS,
    parse_entry,
    read_untrusted_text,
    seconds_between,
    valid_time,
)

EVIDENCE_FOLDER = "evidence"
# For example 003-apply-move.run or 002-apply-check-network.run.
RUN_FILE = re.compile(r"([0-9]{3,})-(apply|undo|verify)-([a-z]+(?:-[a-z]+)*)\.run")
# The summary line of a phase: "done, 7 commands run". Older folders print "carried out".
SUMMARY = re.compile(r"done, ([0-9]{1,9}) commands (?:run|carried out)")
# Matches: WARNING: allowed by the operator: /etc/hosts contains 192.0.2.1 [hosts]
ALLOWED_REFERENCE = re.compile(r"^ *WARNING: allowed by the operator: (.*)$", re.M)
BY_HAND = "by hand"


@dataclass(frozen=True)
class PhaseRun:
    """One run of a phase on a host."""

    host: str
    verb: str
    phase: str
    began: str
    ended: str = ""
    # None if the end of the run was not recorded.
    exit: int | None = None
    by: str = BY_HAND
    # The name of the output files that run.sh saved, such as 003-apply-move. It is "" for a run by hand.
    output_name: str = ""
    # The number of commands that were run, or -1 if it is unknown.
    commands: int = -1
    # The first lines of the error output, if the run failed.
    error_lines: tuple[str, ...] = ()
    # Whether the operator overrode a check.
    confirmed: bool = False
    # The references to an old address that the operator allowed. They are known only if the output was saved.
    allowed: tuple[str, ...] = ()

    @property
    def seconds(self) -> float:
        """The duration by the host's own clock, or 0 if the end is unknown."""
        return seconds_between(self.began, self.ended)


@dataclass(frozen=True)
class RunLogEntry:
    """One line of run.jsonl, in which run.sh records that it began, ended or skipped a step."""

    at: str
    event: str
    line: int
    host: str
    what: str
    exit: int
    by: str


@dataclass(frozen=True)
class HostEvidence:
    """The evidence of one host.

    `before` is its record of the members before the change. `ticket` is what its last `finish` printed.
    """

    host: str
    attempts: tuple[PhaseRun, ...]
    before: str
    ticket: str


@dataclass(frozen=True)
class Evidence:
    """The evidence of one plan. `problems` reports the files that cannot be read or do not belong to the plan."""

    digest: str
    hosts: tuple[HostEvidence, ...]
    entries: tuple[RunLogEntry, ...]
    problems: tuple[Problem, ...]

    @cached_property
    def attempts(self) -> tuple[PhaseRun, ...]:
        """The runs on all hosts, in the order in which they began."""
        attempts = [attempt for host in self.hosts for attempt in host.attempts]
        return tuple(sorted(attempts, key=lambda attempt: (attempt.began, attempt.host)))

    def attempts_at(self, host: str, phase: str) -> list[PhaseRun]:
        """Return the runs of a phase on a host, in order. The host `-` stands for any."""
        return self._by_step.get((host, phase), [])

    @cached_property
    def _by_step(self) -> dict[tuple[str, str], list[PhaseRun]]:
        index: dict[tuple[str, str], list[PhaseRun]] = {}
        for attempt in self.attempts:
            for host in (attempt.host, "-"):
                index.setdefault((host, attempt.phase), []).append(attempt)
        return index


def read_evidence(folder: Path, digest: str, host_names: list[str]) -> Evidence:
    """Read the evidence of one plan from a change folder. Raises Refused if there is none."""
    plan_folder = folder / EVIDENCE_FOLDER / digest
    if not plan_folder.is_dir() or not any(plan_folder.iterdir()):
        fact = f"there is no evidence for plan {digest}"
        hint = f"run `bash run.sh collect`, or copy each host's STATE/journal.jsonl to {EVIDENCE_FOLDER}/{digest}/HOST/"
        raise Refused(Problem(fact, str(folder / EVIDENCE_FOLDER), hint=hint, code="no-evidence"))
    problems: list[Problem] = []
    for path in sorted((folder / EVIDENCE_FOLDER).iterdir()):
        if path.is_dir() and path.name != digest:
            fact = f"the evidence in {path.name} belongs to another plan"
            problems.append(Problem(fact, str(path), hint="move it out of the folder", code="evidence-of-other-plan"))
    for path in sorted(plan_folder.iterdir()):
        if path.is_dir() and path.name not in host_names and not path.name.startswith("."):
            fact = f"there is evidence from {path.name}, which is not a host in the plan"
            problems.append(Problem(fact, str(path), code="evidence-of-unknown-host"))
    hosts = [_read_host(plan_folder / name, name, problems) for name in host_names if (plan_folder / name).is_dir()]
    return Evidence(digest, tuple(hosts), _read_run_log(plan_folder / "run.jsonl", problems), tuple(problems))


def _read_host(folder: Path, name: str, problems: list[Problem]) -> HostEvidence:
    """Combine a host's journal with the output that run.sh saved. Add contradictions between them to `problems`."""
    saved_runs = _read_saved_runs(folder / "output", name)
    attempts = _read_journal(folder / "journal.jsonl", name, problems)
    unmatched = list(saved_runs)
    for index, attempt in enumerate(attempts):
        saved = next((run for run in unmatched if _is_same_run(attempt, run)), None)
        if saved is None:
            continue
        unmatched.remove(saved)
        if None not in (attempt.exit, saved.exit) and attempt.exit != saved.exit:
            fact = (
                f"{name}: {saved.output_name} exited with status {saved.exit}, but the journal records {attempt.exit}"
            )
            problems.append(Problem(fact, str(folder), code="exit-status-mismatch"))
        status = saved.exit if attempt.exit is None else attempt.exit
        attempts[index] = replace(
            saved, began=attempt.began, ended=attempt.ended, exit=status, confirmed=attempt.confirmed
        )
    for saved in unmatched:
        if saved.verb == "verify":
            continue
        attempts.append(saved)
        # A run that could not take the lock leaves only its output.
        # A run that succeeded (0) or stopped halfway (5) must also be in the journal.
        if saved.exit in (0, 5):
            fact = f"{name}: {saved.output_name} exited with status {saved.exit} but is not in the journal"
            problems.append(Problem(fact, code="run-not-in-journal"))
    finishes = [run for run in saved_runs if run.phase == "finish" and run.exit == 0]
    ticket = _read_ticket(folder / "output" / f"{finishes[-1].output_name}.out") if finishes else ""
    return HostEvidence(name, tuple(attempts), read_untrusted_text(folder / "before.txt"), ticket)


def _read_ticket(path: Path) -> str:
    """Return the last ticket block in the output of `finish`, without its first and last line, or "" if it has none."""
    ticket = ""
    lines: list[str] | None = None
    for line in read_untrusted_text(path).splitlines():
        if line.startswith("----- etcd-renumber ") and line.endswith(" -----"):
            lines = []
        elif line == "----- end -----" and lines is not None:
            ticket = "\n".join(lines)
            lines = None
        elif lines is not None:
            lines.append(line)
    return ticket


def _is_same_run(journalled: PhaseRun, saved: PhaseRun) -> bool:
    """Return whether the run in the journal began between the start and the end that run.sh recorded."""
    if (journalled.verb, journalled.phase) != (saved.verb, saved.phase):
        return False
    return saved.began <= journalled.began and (not saved.ended or journalled.began <= saved.ended)


def _read_saved_runs(output_folder: Path, host: str) -> list[PhaseRun]:
    """Return the runs whose output run.sh saved on the host, in the order of their numbers."""
    numbered_runs = []
    for path in sorted(output_folder.glob("*.run")):
        match = RUN_FILE.fullmatch(path.name)
        if match:
            numbered_runs.append((int(match[1]), _read_saved_run(path, host, verb=match[2], phase=match[3])))
    numbered_runs.sort(key=lambda numbered: numbered[0])
    return [run for _, run in numbered_runs]


def _read_saved_run(path: Path, host: str, verb: str, phase: str) -> PhaseRun:
    """Read a .run file, and the .exit, .out and .err files beside it."""
    fields = dict(line.split("=", 1) for line in read_untrusted_text(path).splitlines() if "=" in line)
    status = read_untrusted_text(path.with_suffix(".exit")).strip()
    stdout = read_untrusted_text(path.with_suffix(".out"))
    stderr = read_untrusted_text(path.with_suffix(".err"))
    command_counts = SUMMARY.findall(stdout)
    return PhaseRun(
        host,
        verb,
        phase,
        began=valid_time(fields.get("at", "")),
        ended=valid_time(fields.get("end", "")),
        exit=int(status) if re.fullmatch(r"[0-9]{1,3}", status) else None,
        by=fields.get("by", "?"),
        output_name=path.stem,
        commands=int(command_counts[-1]) if command_counts else -1,
        error_lines=tuple(stderr.splitlines()[:4]) if status != "0" else (),
        allowed=tuple(ALLOWED_REFERENCE.findall(stdout)),
    )


def _read_journal(path: Path, host: str, problems: list[Problem]) -> list[PhaseRun]:
    """Return the runs of phases in a host's journal. A run that was killed has no end."""
    attempts: list[PhaseRun] = []
    for number, line in enumerate(read_untrusted_text(path).splitlines(), start=1):
        data = parse_entry(line, path, number, problems, JOURNAL_KEYS)
        if data is None or data["step"]:
            continue
        if data["event"] == "begin":
            attempts.append(PhaseRun(host, data["verb"], data["phase"], data["at"]))
        elif attempts and (attempts[-1].verb, attempts[-1].phase) == (data["verb"], data["phase"]):
            confirmed = json.loads(line).get("result") == "confirmed"
            attempts[-1] = replace(attempts[-1], ended=data["at"], exit=int(data["exit"]), confirmed=confirmed)
        else:
            fact = f"{host}: the journal records the end of {data['verb']} {data['phase']} but not its start"
            problems.append(Problem(fact, f"{path}:{number}", code="run-without-start"))
    return attempts


def _read_run_log(path: Path, problems: list[Problem]) -> tuple[RunLogEntry, ...]:
    keys = ("at", "event", "line", "host", "what", "exit", "by")
    entries = []
    for number, line in enumerate(read_untrusted_text(path).splitlines(), start=1):
        data = parse_entry(line, path, number, problems, keys)
        if data is not None:
            entries.append(RunLogEntry(**data))
    return tuple(entries)


def folder_sha256(folder: Path) -> str:
    """Return the checksum of a change folder, which is that of its SHA256SUMS."""
    return sha256(read_untrusted_text(folder / "SHA256SUMS"))
