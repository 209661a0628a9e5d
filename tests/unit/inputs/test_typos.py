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

TYPOS_PER_FILE = 100
HOSTS = hosts(3)
MEMBERS = [(h.name, h.old, h.new) for h in HOSTS]
TABLES = {
    "a CSV": "name,old,new\n" + "".join(f"{','.join(row)}\n" for row in MEMBERS),
    "a CSV with a site and a role": "site;host;role;old ip;new ip\n"
    + "".join(f"fra{n};{row[0]};master;{row[1]};{row[2]}\n" for n, row in enumerate(MEMBERS)),
    "columns without a header": "".join(f"{' '.join(row)}\n" for row in MEMBERS),
    "arrows": "".join(f"{name}: {old} -> {new}\n" for name, old, new in MEMBERS),
    "JSON Lines": "".join(f'{{"name": "{name}", "old": "{old}", "new": "{new}"}}\n' for name, old, new in MEMBERS),
}
MAPPING = "cluster: test\nchange: CHG-1\nfacts: facts\nmembers:\n" + "".join(
    f"  - {{name: {name}, old: {old}, new: {new}}}\n" for name, old, new in MEMBERS
)
NO_ADDRESS = "TODO"  # `init` writes it if an address is missing, and `plan` refuses it
TYPO_CHARACTERS = " \t\u00a0,;|.:'\"\u201c#-=0a\u0410\u200b\n"  # U+0410 looks like an A


def add_typo(seed: int, text: str) -> str:
    """Return the text with one typo.

    A character is added, removed, moved or replaced, or a line is lost, repeated or joined with the next.
    """
    rng = random.Random(seed)
    position = rng.randrange(len(text) - 1)
    lines = text.splitlines(keepends=True)
    line = rng.randrange(len(lines))
    typos: tuple[Callable[[], str], ...] = (
        lambda: text[:position] + text[position + 1 :],
        lambda: text[:position] + text[position] + text[position:],
        lambda: text[:position] + text[position + 1] + text[position] + text[position + 2 :],
        lambda: text[:position] + rng.choice(TYPO_CHARACTERS) + text[position:],
        lambda: text[:position] + rng.choice(TYPO_CHARACTERS) + text[position + 1 :],
        lambda: "".join(lines[:line] + lines[line + 1 :]),
        lambda: "".join(lines[: line + 1] + lines[line:]),
        lambda: "".join([*lines[:line], lines[line].rstrip("\n"), *lines[line + 1 :]]),
    )
    return rng.choice(typos)()


def mistakes_of(text: str, rows: list[tuple[str, str, str]]) -> list[str]:
    """Return the reader's mistakes: missed members, invented values, and new addresses that were read as old ones."""
    words = set(re.split(r"-*>|[^\w.-]+", text)) | {NO_ADDRESS}
    addresses = {name: (old, new) for name, old, new in rows}
    lost = [m for m in MEMBERS if {*m} <= words and addresses.get(m[0]) not in (m[1:], (m[1], NO_ADDRESS))]
    new_addresses = {new for _, _, new in MEMBERS}
    return [f"{name} is lost" for name, _, _ in lost] + [
        f"{value} is not in the input" for row in rows for value in row if value not in words or row[1] in new_addresses
    ]


@pytest.mark.parametrize("name", TABLES)
def test_a_table_with_a_typo_is_read_correctly_or_reported(name: str) -> None:
    for seed in range(TYPOS_PER_FILE):
        text = add_typo(seed, TABLES[name])
        try:
            table = read_bytes(text.encode(), "t")
        except Refused:
            continue
        if not (table.problems or table.skipped):  # `init` shows both
            rows = [(row.name, str(row.old), str(row.new or NO_ADDRESS)) for row in table.rows]
            assert mistakes_of(text, rows) == [], f"seed {seed}:\n{text}\n{rows}"


def test_a_mapping_with_a_typo_is_read_correctly_or_refused(tmp_path: Path) -> None:
    make_scenario(tmp_path, HOSTS)
    for seed in range(TYPOS_PER_FILE):
        text = add_typo(seed, MAPPING)
        (tmp_path / "mapping.yaml").write_text(text)
        try:
            cluster = load(tmp_path / "mapping.yaml")
        except Refused as refused:
            assert refused.problems
            continue
        if not any(problem.severity == "error" for problem in validate_cluster(cluster)):
            rows = [(m.name, str(m.old), str(m.new)) for m in cluster.mapping.members]
            assert mistakes_of(text, rows) == [], f"seed {seed}:\n{text}\n{rows}"
            assert [row[:2] for row in rows] == [row[:2] for row in MEMBERS], f"seed {seed}:\n{text}"
