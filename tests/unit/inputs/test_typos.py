"""Valid mappings and tables with one typo are read correctly, or a problem is reported.

No member may be lost, and no name or address swapped, without a message.
"""

from __future__ import annotations

import random
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_renumber.importers.reader import read_bytes
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Refused
from etcd_renumber.validation.validator import validate_cluster
from harness.scenario import hosts, make_scenario

EACH = 100  # changes of each file
HOSTS = hosts(3)
MEMBERS = [(h.name, h.old, h.new) for h in HOSTS]
TABLES = {
    "a CSV": "name,old,new\n" + "".join(f"{','.join(row)}\n" for row in MEMBERS),
    "a CSV with a site and a role": "site;host;role;old ip;new ip\n"
    + "".join(f"fra{n};{row[0]};master;{row[1]};{row[2]}\n" for n, row in enumerate(MEMBERS)),
    "words without titles": "".join(f"{' '.join(row)}\n" for row in MEMBERS),
    "arrows": "".join(f"{name}: {old} -> {new}\n" for name, old, new in MEMBERS),
    "JSON Lines": "".join(f'{{"name": "{name}", "old": "{old}", "new": "{new}"}}\n' for name, old, new in MEMBERS),
}
MAPPING = "cluster: test\nchange: CHG-1\nfacts: facts\nmembers:\n" + "".join(
    f"  - {{name: {name}, old: {old}, new: {new}}}\n" for name, old, new in MEMBERS
)
OPEN = "TODO"  # `init` writes it where an address is open, and `plan` refuses it
TYPED = " \t\u00a0,;|.:'\"\u201c#-=0a\u0410\u200b\n"  # U+0410 looks like an A


def changed(seed: int, text: str) -> str:
    """Return the text with one typo.

    A character is added, removed, moved or replaced, or a line is lost, repeated or joined with the next.
    """
    chance = random.Random(seed)
    at = chance.randrange(len(text) - 1)
    lines = text.splitlines(keepends=True)
    line = chance.randrange(len(lines))
    slips: tuple[Callable[[], str], ...] = (
        lambda: text[:at] + text[at + 1 :],
        lambda: text[:at] + text[at] + text[at:],
        lambda: text[:at] + text[at + 1] + text[at] + text[at + 2 :],
        lambda: text[:at] + chance.choice(TYPED) + text[at:],
        lambda: text[:at] + chance.choice(TYPED) + text[at + 1 :],
        lambda: "".join(lines[:line] + lines[line + 1 :]),
        lambda: "".join(lines[: line + 1] + lines[line:]),
        lambda: "".join([*lines[:line], lines[line].rstrip("\n"), *lines[line + 1 :]]),
    )
    return chance.choice(slips)()


def wrong(text: str, found: list[tuple[str, str, str]]) -> list[str]:
    """Return the reader's mistakes: missed members, invented values, and new addresses that were read as old ones."""
    words = set(re.split(r"-*>|[^\w.-]+", text)) | {OPEN}
    of = {name: (old, new) for name, old, new in found}
    lost = [m for m in MEMBERS if {*m} <= words and of.get(m[0]) not in (m[1:], (m[1], OPEN))]
    news = {new for _, _, new in MEMBERS}
    return [f"{name} is lost" for name, _, _ in lost] + [
        f"{value} is not there" for row in found for value in row if value not in words or row[1] in news
    ]


@pytest.mark.parametrize("name", TABLES)
def test_a_table_with_a_typo_is_read_correctly_or_reported(name: str) -> None:
    for seed in range(EACH):
        text = changed(seed, TABLES[name])
        try:
            table = read_bytes(text.encode(), "t")
        except Refused:
            continue
        if not (table.problems or table.skipped):  # `init` shows both
            found = [(row.name, str(row.old), str(row.new or OPEN)) for row in table.rows]
            assert wrong(text, found) == [], f"change {seed}:\n{text}\n{found}"


def test_a_mapping_with_a_typo_is_read_correctly_or_refused(tmp_path: Path) -> None:
    make_scenario(tmp_path, HOSTS)
    for seed in range(EACH):
        text = changed(seed, MAPPING)
        (tmp_path / "mapping.yaml").write_text(text)
        try:
            cluster = load(tmp_path / "mapping.yaml")
        except Refused as refused:
            assert refused.problems
            continue
        if not any(problem.severity == "error" for problem in validate_cluster(cluster)):
            found = [(m.name, str(m.old), str(m.new)) for m in cluster.mapping.members]
            assert wrong(text, found) == [], f"change {seed}:\n{text}\n{found}"
            assert [row[:2] for row in found] == [row[:2] for row in MEMBERS], f"change {seed}:\n{text}"
