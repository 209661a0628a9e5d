"""A manifest's text, parsed once: nodes that know their places, and the same as plain values."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import Any

import yaml

# What a safe constructor raises of a value that does not fit its tag: `!!int z`, `!!bool z`, `!!timestamp z`.
UNFIT = (ValueError, TypeError, LookupError, AttributeError, ArithmeticError)
SAFE: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
TEXT = "tag:yaml.org,2002:str"


class Loader(SAFE):  # type: ignore[misc]
    """Most words stand in every manifest: their type is found once."""

    @staticmethod
    @lru_cache(maxsize=4096)
    def resolve(kind: Any, value: str | None, implicit: Any) -> str:
        """The tag of a node. 2001:1:2:3:4:5:6:7 is text, as for kubelet, and no number of base 60."""
        tag: str = yaml.resolver.Resolver().resolve(kind, value, implicit)  # type: ignore[no-untyped-call]
        return TEXT if value and ":" in value and tag.endswith((":int", ":float")) else tag


@dataclass(frozen=True, eq=False)
class Parsed:
    """`documents` are the nodes of all before `error`. kubelet reads the first, whatever stands behind it."""

    text: str
    documents: list[Any]
    error: yaml.YAMLError | None

    @cached_property
    def values(self) -> Mapping[str, Any]:
        """The first document; empty where it is no mapping, or a value does not fit its tag."""
        try:
            if any(
                sign in self.text for sign in ("&", "<<", "!")
            ):  # anchors, merges, tags: PyYAML would edit the nodes
                found = next(yaml.load_all(self.text, Loader=Loader), None)
            else:
                found = _value(self.documents[0])
        except (yaml.YAMLError, RecursionError, *UNFIT):
            return {}
        return found if isinstance(found, dict) else {}


def _value(node: Any) -> Any:
    if node.tag == TEXT:
        return node.value
    if isinstance(node, yaml.MappingNode):
        return {_value(key): _value(value) for key, value in node.value}
    return [_value(n) for n in node.value] if isinstance(node, yaml.SequenceNode) else _typed(node.value)


_typed = lru_cache(maxsize=256)(yaml.safe_load)  # a number, true, null


@lru_cache(maxsize=64)
def parsed(text: str) -> Parsed:
    """One answer for all who ask about this text."""
    found: list[Any] = []
    try:
        found += yaml.compose_all(text, Loader=Loader)
    except yaml.YAMLError as error:
        return Parsed(text, found, error)
    return Parsed(text, found, None)


def documents(text: str) -> list[Any]:
    """All of a text, as nodes. Raises yaml.YAMLError."""
    read = parsed(text)
    if read.error:
        raise read.error
    return read.documents


def first_document(text: str) -> Any:
    """The one that kubelet reads, or None. Raises yaml.YAMLError."""
    return next(iter(parsed(text).documents or documents(text)), None)


def child(node: Any, key: str) -> Any:
    """The value of this key of a mapping: the last one, as kubelet takes it; None where there is none."""
    pairs = node.value if isinstance(node, yaml.MappingNode) else []
    return next((value for k, value in reversed(pairs) if k.value == key), None)


def items(node: Any) -> list[Any]:
    """Of a list, else nothing."""
    return list(node.value) if isinstance(node, yaml.SequenceNode) else []


def item(node: Any, index: int) -> Any:
    """That one of a list, or None."""
    return next(iter(items(node)[index:]), None)


def strings(node: Any) -> list[str]:
    """Of a list, as text."""
    return [text_of(n) for n in items(node)]


def text_of(node: Any) -> str:
    """Of a scalar, else nothing."""
    return str(node.value) if isinstance(node, yaml.ScalarNode) else ""


def line_of(node: Any) -> int:
    """Counted from 1."""
    return int(node.start_mark.line) + 1
