"""The results of `make real` and `make chaos`, and the page of the manual that shows them."""

from __future__ import annotations

import json
import subprocess
from collections import Counter
from dataclasses import asdict, dataclass
from itertools import groupby
from pathlib import Path

RECORDS, PAGES = "tests/results", "docs/tested"
INTRODUCTION = """# Results of `make {suite}`

The tests write this page; do not edit it. [What is tested](../reference/tested.md) explains the columns and the limits.

Cases: {totals}.
"""
TABLE_HEAD = """
## {file}

| Scenario | Versions | Result | Commit | Seconds |
|---|---|---|---|---|
"""


@dataclass(frozen=True)
class Result:
    outcome: str = "not run"  # or "passed", "failed", "skipped"
    versions: str = ""
    commit: str = ""
    seconds: int | None = None


class Record:
    """The last result of each case of one suite, by pytest's node ID."""

    def __init__(self, root: Path, suite: str) -> None:
        self.suite = suite
        self.file = root / RECORDS / f"{suite}.json"
        self.page = root / PAGES / f"{suite}.md"

    def read(self) -> dict[str, Result]:
        if not self.file.exists():
            return {}
        return {case: Result(**fields) for case, fields in json.loads(self.file.read_bytes()).items()}

    def write(self, results: dict[str, Result]) -> None:
        lines = [f"  {json.dumps(case)}: {json.dumps(asdict(results[case]))}" for case in sorted(results)]
        _replace_file(self.file, "{\n" + ",\n".join(lines) + "\n}\n")
        _replace_file(self.page, self.render_page(results))

    def render_page(self, results: dict[str, Result]) -> str:
        text = INTRODUCTION.format(suite=self.suite, totals=format_totals(results))
        for file, cases in groupby(sorted(results), key=lambda case: case.partition("::")[0]):
            text += TABLE_HEAD.format(file=file)
            text += "".join(_format_row(case, results[case]) for case in cases)
        return text


def format_totals(results: dict[str, Result]) -> str:
    counts = Counter(result.outcome for result in results.values())
    return ", ".join(f"{count} {outcome}" for outcome, count in sorted(counts.items()))


def describe_commit(root: Path) -> str:
    """Return the checkout's commit, with "-dirty" if anything but the results differs from it."""

    def git(*arguments: str) -> str:
        return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, check=True).stdout.strip()

    try:
        changes = git("status", "--porcelain", "--", ".", f":!{RECORDS}", f":!{PAGES}")
        return git("rev-parse", "--short=8", "HEAD") + ("-dirty" if changes else "")
    except (FileNotFoundError, subprocess.CalledProcessError):
        return "unknown"


def _format_row(case: str, result: Result) -> str:
    name, _, parameters = case.partition("::")[2].removesuffix("]").partition("[")
    scenario = name.removeprefix("test_").replace("_", " ").capitalize()
    if parameters:
        scenario += f": `{parameters}`".replace("|", r"\|")
    seconds = "" if result.seconds is None else result.seconds
    return f"| {scenario} | {result.versions} | {result.outcome} | {result.commit} | {seconds} |\n"


def _replace_file(path: Path, text: str) -> None:
    """Write a file so that a kill leaves either its old or its new text."""
    path.parent.mkdir(parents=True, exist_ok=True)
    staged = path.with_suffix(".new")
    staged.write_text(text, encoding="utf-8")
    staged.replace(path)
