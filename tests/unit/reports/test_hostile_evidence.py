"""The report is written even if a hostile host has sent the evidence."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.support.fake_evidence import FakeEvidence, append_line, report_of


def many_digits(p: FakeEvidence) -> None:
    paths = [p.directory / f"{p.output('master1', 'move')}.{kind}" for kind in ("exit", "out")]
    paths[0].write_text("9" * 5000 + "\n")
    paths[1].write_text(f"done, {'9' * 5000} commands run\n")


def other_digits(p: FakeEvidence) -> None:
    (p.directory / f"{p.output('master1', 'move')}.exit").write_text("\u00b2\n")
    p.edit("run.jsonl", "2030-01-02T03:01:00", "\u0662\u0660\u0663\u0660-01-02T03:01:00")


def deep(p: FakeEvidence) -> None:
    append_line(p.directory / "master1" / "journal.jsonl", "[" * 200_000)
    append_line(p.directory / "run.jsonl", '{"at":' * 200_000)


def large(p: FakeEvidence) -> None:
    append_line(
        p.directory / "run.jsonl",
        (p.directory / "run.jsonl").read_text().splitlines()[0].replace('"line": 1', f'"line": {10**400}'),
    )


def unfinished(p: FakeEvidence) -> None:
    append_line(p.directory / f"{p.output('master1', 'finish')}.out", "----- etcd-renumber x -----\n" * 100_000)


def without_rights(p: FakeEvidence) -> None:
    (p.directory / f"{p.output('master1', 'move')}.exit").unlink()
    (p.directory / f"{p.output('master1', 'move')}.exit").mkdir()


HOSTILE: dict[str, Callable[[FakeEvidence], None]] = {
    "numbers of five thousand digits": many_digits,
    "digits of other scripts": other_digits,
    "lines that nest two hundred thousand deep": deep,
    "a line of the order that is no number of ours": large,
    "a ticket that begins again and again": unfinished,
    "a folder where a file belongs": without_rights,
}


@pytest.mark.parametrize("case", HOSTILE)
def test_the_report_is_written_for_any_evidence(fake_evidence: FakeEvidence, case: str) -> None:
    HOSTILE[case](fake_evidence)
    assert "# " in report_of(fake_evidence)
