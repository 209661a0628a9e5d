"""Reads the tables of a Markdown page."""

import re


def tables(text: str) -> list[list[list[str]]]:
    """Return every table as rows of cells. The header comes first, and the separator line is omitted."""
    blocks = re.findall(r"(?:^\|.*\n)+", text, re.M)
    split = [[[c.strip() for c in re.split(r"(?<!\\)\|", row)[1:-1]] for row in b.splitlines()] for b in blocks]
    return [[rows[0], *rows[2:]] for rows in split]


def table(text: str, *header: str) -> list[list[str]]:
    """Return the body rows of the only table whose header starts with these cells."""
    matches = [t[1:] for t in tables(text) if tuple(t[0][: len(header)]) == header]
    assert len(matches) == 1, header
    return matches[0]


def step_rows(page: str) -> list[list[str]]:
    """Return the rows of all stages in RUNBOOK.md: number, host, description, command, rollback and signature."""
    rows = [row for header, *body in tables(page) if header[:2] == ["Step", "Host"] for row in body]
    assert rows
    return rows


def titled_rows(text: str) -> dict[str, str]:
    """Return the text beside each title, in the tables that have two columns and no header."""
    return {title.strip("*"): cell for header, *body in tables(text) if header == ["", ""] for title, cell in body}


def first_sheet(page: str) -> str:
    """Return the part of RUNBOOK.md that is signed."""
    return page[: page.index("\n---\n")]
