"""Parses a manifest into YAML nodes, which have positions in the text, and into plain Python values."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import Any

import yaml

# PyYAML raises these for a value that does not fit its tag. Examples: `!!int z`, `!!bool z`, `!!timestamp z`
CONSTRUCTOR_ERRORS = (ValueError, TypeError, LookupError, AttributeError, ArithmeticError)
SAFE_LOADER: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
STRING_TAG = "tag:yaml.org,2002:str"


class ManifestLoader(SAFE_LOADER):  # type: ignore[misc]
    """A safe loader that, like kubelet, has no base 60 numbers."""

    @staticmethod
    @lru_cache(maxsize=4096)
    def resolve(kind: Any, value: str | None, implicit: Any) -> str:
        """Return the tag of a node. For example, 2001:1:2:3:4:5:6:7 is a string."""
        tag: str = yaml.resolver.Resolver().resolve(kind, value, implicit)  # type: ignore[no-untyped-call]
        return STRING_TAG if value and ":" in value and tag.endswith((":int", ":float")) else tag


@dataclass(frozen=True, eq=False)
class ParsedYaml:
    """A text and the root nodes of its documents, up to the first syntax error.

    kubelet reads only the first document, so an error in a later one does not matter to it.
    """

    text: str
    documents: list[Any]
    error: yaml.YAMLError | None

    @cached_property
    def values(self) -> Mapping[str, Any]:
        """The first document as plain values. It is empty if it is not a mapping, or a value does not fit its tag."""
        try:
            # The text is parsed again, because PyYAML edits the nodes when it resolves a merge key (<<).
            document = next(yaml.load_all(self.text, Loader=ManifestLoader), None)
        except (yaml.YAMLError, RecursionError, *CONSTRUCTOR_ERRORS):
            return {}
        return document if isinstance(document, dict) else {}


@lru_cache(maxsize=64)
def parse_yaml(text: str) -> ParsedYaml:
    """Parse a text. A syntax error is part of the result, and is not raised."""
    roots: list[Any] = []
    try:
        roots += yaml.compose_all(text, Loader=ManifestLoader)
    except yaml.YAMLError as error:
        return ParsedYaml(text, roots, error)
    return ParsedYaml(text, roots, None)


def parse_documents(text: str) -> list[Any]:
    """Return the root node of each document. Raises yaml.YAMLError."""
    parsed = parse_yaml(text)
    if parsed.error:
        raise parsed.error
    return parsed.documents


def first_document(text: str) -> Any:
    """Return the root node of the document that kubelet reads, or None. Raises yaml.YAMLError."""
    return next(iter(parse_yaml(text).documents or parse_documents(text)), None)


def child_of(node: Any, key: str) -> Any:
    """Return the value of a key in a mapping node, or None. As in kubelet, the last of repeated keys counts."""
    pairs = node.value if isinstance(node, yaml.MappingNode) else []
    return next((value for name, value in reversed(pairs) if name.value == key), None)


def items_of(node: Any) -> list[Any]:
    """Return the items of a sequence node, or an empty list."""
    return list(node.value) if isinstance(node, yaml.SequenceNode) else []


def strings_of(node: Any) -> list[str]:
    """Return the text of each item of a sequence node."""
    return [text_of(item) for item in items_of(node)]


def text_of(node: Any) -> str:
    """Return the text of a scalar node, or an empty string."""
    return str(node.value) if isinstance(node, yaml.ScalarNode) else ""


def line_of(node: Any) -> int:
    """Return the line on which a node begins, counted from 1."""
    return int(node.start_mark.line) + 1
