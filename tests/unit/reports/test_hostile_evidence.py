"""The report is written even if a hostile host has sent the evidence."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.support.fake_evidence import FakeEvidence, append_line, report_of


def write_long_numbers(evidence: FakeEvidence) -> None:
    paths = [evidence.directory / f"{evidence.output('master1', 'move')}.{kind}" for kind in ("exit", "out")]
    paths[0].write_text("9" * 5000 + "\n")
    paths[1].write_text(f"done, {'9' * 5000} commands run\n")


def write_non_ascii_digits(evidence: FakeEvidence) -> None:
    (evidence.directory / f"{evidence.output('master1', 'move')}.exit").write_text("\u00b2\n")
    evidence.edit("run.jsonl", "2030-01-02T03:01:00", "\u0662\u0660\u0663\u0660-01-02T03:01:00")


def append_nested_json(evidence: FakeEvidence) -> None:
    append_line(evidence.directory / "master1" / "journal.jsonl", "[" * 200_000)
    append_line(evidence.directory / "run.jsonl", '{"at":' * 200_000)


def append_huge_step_number(evidence: FakeEvidence) -> None:
    append_line(
        evidence.directory / "run.jsonl",
        (evidence.directory / "run.jsonl").read_text().splitlines()[0].replace('"line": 1', f'"line": {10**400}'),
    )


def append_unfinished_tickets(evidence: FakeEvidence) -> None:
    append_line(
        evidence.directory / f"{evidence.output('master1', 'finish')}.out", "----- etcd-renumber x -----\n" * 100_000
    )


def replace_file_with_folder(evidence: FakeEvidence) -> None:
    (evidence.directory / f"{evidence.output('master1', 'move')}.exit").unlink()
    (evidence.directory / f"{evidence.output('master1', 'move')}.exit").mkdir()


HOSTILE: dict[str, Callable[[FakeEvidence], None]] = {
    "numbers of five thousand digits": write_long_numbers,
    "digits of other scripts": write_non_ascii_digits,
    "deeply nested JSON": append_nested_json,
    "a huge step number": append_huge_step_number,
    "many unfinished tickets": append_unfinished_tickets,
    "a folder where a file belongs": replace_file_with_folder,
}


@pytest.mark.parametrize("case", HOSTILE)
def test_the_report_is_written_for_any_evidence(fake_evidence: FakeEvidence, case: str) -> None:
    HOSTILE[case](fake_evidence)
    assert "# " in report_of(fake_evidence)
