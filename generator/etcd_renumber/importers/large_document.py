"""Reads one large JSON or YAML document, such as `kubectl get nodes -o json` of thousands of nodes.

Such a document has millions of lines. It is parsed in one pass, so its problems have no line numbers.
"""

from __future__ import annotations

import json
from typing import Any

import yaml

from etcd_renumber.importers import documents
from etcd_renumber.importers.noise import is_noise
from etcd_renumber.importers.reading import Line, Reading
from etcd_renumber.inputs import limits

SMALLEST = 500_000  # characters
MOST_LINES_ABOVE = 100  # commands and warnings


def read(text: str, reading: Reading) -> bool:
    """Read the text, and return true, if it is one large and valid document in a known format."""
    if len(text) < SMALLEST:
        return False
    above, start = _lines_above(text)
    try:
        parse = _json if documents.JSON.match(text, start) else _yaml
        data = parse(text[start:], reading.place)
    except (ValueError, OverflowError, RecursionError, yaml.YAMLError):
        # The general reader reports the error with its line.
        return False
    if not documents.read_data(data, lambda key: 0, reading):
        return False
    for line in above:
        reading.skip(line)
    return True


def _lines_above(text: str) -> tuple[list[Line], int]:
    """Return the commands and warnings above the document, and the offset at which it starts."""
    above, start = [], 0
    for number in range(1, MOST_LINES_ABOVE + 1):
        end = text.find("\n", start, start + limits.LINE_CHARACTERS)
        if end < 0:
            break
        if line := text[start:end].strip():
            if not is_noise(line):
                break
            above.append(Line(number, line))
        start = end + 1
    return above, start


def _json(text: str, place: str) -> Any:
    limits.check_count(sum(map(text.count, ",[{")), limits.DOCUMENT_VALUES, "keys and values", place)
    data = json.loads(text, object_pairs_hook=documents.without_duplicate_keys)
    limits.check_data(data, place)
    return data


def _yaml(text: str, place: str) -> Any:
    """Return the document with all scalars as text. A loader would need several times the time and the memory."""
    unfinished: list[list[Any]] = [[]]  # the documents, then the keys and values of each open list or mapping
    for event in limits.yaml_events(text, place, limits.DOCUMENT_VALUES):
        if isinstance(event, yaml.ScalarEvent):
            unfinished[-1].append(event.value)
        elif isinstance(event, yaml.CollectionStartEvent):
            unfinished.append([])
        elif isinstance(event, yaml.CollectionEndEvent):
            parts = unfinished.pop()
            unfinished[-1].append(parts if isinstance(event, yaml.SequenceEndEvent) else _mapping(parts))
        elif isinstance(event, yaml.AliasEvent):
            raise ValueError("the document has an alias")
    (document,) = unfinished[0]
    return document


def _mapping(parts: list[Any]) -> dict[str, Any]:
    return documents.without_duplicate_keys(list(zip(map(str, parts[::2]), parts[1::2], strict=True)))
