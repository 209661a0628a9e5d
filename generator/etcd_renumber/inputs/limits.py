"""The limits on the size, the nesting and the number of entries of all input. docs/reference/limitations.md lists them.

Kubernetes supports 5,000 nodes in a cluster. Each limit is well above what such a cluster needs.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import yaml

from etcd_renumber.manifests.yaml_nodes import SAFE_LOADER
from etcd_renumber.model.problem import Problem, Refused

FILE_BYTES = 5_000_000  # of a mapping, or of one file of the facts
FILE_VALUES = 400_000  # a worker in a mapping has about 11 keys and values
TABLE_BYTES = 10_000_000
TABLE_LINES = 200_000
TABLE_COLUMNS = 500
LINE_CHARACTERS = 10_000
DOCUMENT_BYTES = 250_000_000  # `kubectl get nodes -o json` prints about 20,000 bytes for each node
DOCUMENT_VALUES = 10_000_000
FOLDER_BYTES = 250_000_000  # the change folder for 5,000 workers has about 35,000,000
ENTRIES = 20_000  # hosts in a table, items in a list, or keys in a mapping
NETWORKS = 1_000
DEPTH = 100

RIGHT_FILE = "check that this is the right file"
# The start of a line that is indented far enough for deep nesting without brackets: 20 spaces, or `- - - - …`.
FAR_INDENTED = re.compile(r"[ ?:-]{20}")


def too_large(limit: int, place: str, hint: str = RIGHT_FILE) -> Refused:
    """Return the error for input that has more bytes than this limit."""
    fact = f"the input is too large: the limit is {limit:,} bytes"
    return Refused(Problem(fact, place, hint=hint, code="file-too-large"))


def too_many(what: str, limit: int, place: str) -> Refused:
    """Return the error for input that has more of something than this limit."""
    fact = f"the input has too many {what}: the limit is {limit:,}"
    return Refused(Problem(fact, place, hint=RIGHT_FILE, code="too-many-entries"))


def too_deep(place: str) -> Refused:
    """Return the error for input with more than DEPTH levels."""
    fact = f"the input is nested too deeply: the limit is {DEPTH} levels"
    return Refused(Problem(fact, place, hint=RIGHT_FILE, code="nesting-too-deep"))


def check_count(count: int, limit: int, what: str, place: str) -> None:
    """Raise Refused if the count is above the limit."""
    if count > limit:
        raise too_many(what, limit, place)


def check_yaml(text: str, place: str) -> None:
    """Raise Refused if YAML exceeds a limit. Call this before a loader, which would recurse without any limit.

    Syntax errors are left to the loader.
    """
    is_short = len(text) < ENTRIES
    if is_short and text.count("[") + text.count("{") < DEPTH // 4 and not FAR_INDENTED.search(text):
        return
    # libyaml is faster, but it rejects some text that PyYAML's own parser reads, such as very deep nesting.
    for loader in (SAFE_LOADER, yaml.SafeLoader):
        with suppress(yaml.YAMLError, ValueError, OverflowError):
            for _ in yaml_events(text, place, FILE_VALUES, loader):
                pass
            return


def yaml_events(text: str, place: str, most_values: int, loader: Any = SAFE_LOADER) -> Iterator[Any]:
    """Yield the parser's events. Raises Refused as soon as a limit is exceeded, and YAMLError for a syntax error."""
    # How many more keys and values each open list or mapping may have.
    remaining = [most_values]
    values = 0
    for event in yaml.parse(text, Loader=loader):
        if isinstance(event, yaml.NodeEvent):
            values += 1
            remaining[-1] -= 1
            if values > most_values:
                raise too_many("keys and values", most_values, place)
            if remaining[-1] < 0:
                raise too_many("entries in one list or mapping", ENTRIES, _line_of(event, place))
            if isinstance(event, yaml.CollectionStartEvent):
                if len(remaining) > DEPTH:
                    raise too_deep(_line_of(event, place))
                remaining.append(2 * ENTRIES if isinstance(event, yaml.MappingStartEvent) else ENTRIES)
        elif isinstance(event, yaml.CollectionEndEvent):
            remaining.pop()
        yield event


def check_data(data: Any, place: str) -> None:
    """Raise Refused if parsed JSON is nested too deeply, or if a list or an object has too many entries."""
    level = [data] if isinstance(data, dict | list) else []
    for _ in range(DEPTH):
        if not level:
            return
        check_count(max(map(len, level)), ENTRIES, "entries in one list or mapping", place)
        values = (
            value
            for collection in level
            for value in (collection.values() if isinstance(collection, dict) else collection)
        )
        level = [value for value in values if isinstance(value, dict | list)]
    if level:
        raise too_deep(place)


def _line_of(event: Any, place: str) -> str:
    return f"{place}:{event.start_mark.line + 1}"
