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
