"""Locates the values of variables, flags and keys in the text of a manifest, also inside scripts and comments."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from itertools import pairwise
from typing import Any, NamedTuple

import yaml

from etcd_renumber.manifests.yaml_nodes import child_of, parse_yaml, text_of

BYTE_ORDER_MARK = "\ufeff"
NAME = re.compile(r"[\w.-]+")
# Examples: "--password" and "--password=abc"
FLAG = re.compile(r"(?P<name>--?[\w.-]+)(?:=|\Z)")
# What precedes the content of a scalar: anchors and tags, then a quote or the first line of a block. Example: &a "
OPENING = re.compile(r"""(?:[&!]\S*\s+)*(?:["']|[|>].*\n?)?""")
# Consecutive lines of comments.
COMMENTS = re.compile(r"#.*(?:\n[ \t]*#.*)*")
# A value in quotes, without escapes. Example: "a b"
QUOTED = r"""(?P<quote>["'])(?P<quoted>[^"'\\\n]*)(?P=quote)(?![^\s,;}])"""
# If the end of a value is not obvious, the value is the rest of the line.
REST = r"(?P<rest>\S.*)"
WORD = rf"""(?:{QUOTED}|(?P<word>[^\s"'\\]+)(?!\S)|{REST})"""
# What can follow a name in a script, a comment or an embedded file.
SETTINGS = (
    # Examples: PASSWORD=abc and password = "a b"
    re.compile(rf"(?:=|[ \t]+=[ \t]*){WORD}"),
    # Examples: password: a b and "password":"abc"
    re.compile(rf"""(?::[ \t]|\\?["']:)[ \t]*(?:{QUOTED}|{REST})"""),
    # Example: {"name": "PASSWORD", "value": "abc"}
    re.compile(rf"""[\s#,"'\\]+value[\\"']*:[ \t]*(?:{QUOTED}|{REST})"""),
)

# What can follow a flag, or keepalived's auth_pass. Example: --password abc
ARGUMENT = re.compile(rf"(?:\\?\s)+(?!--|#|\\\s){WORD}")


class NamedValue(NamedTuple):
    """The position of a value in a text, without the quotes around it."""

    name: str
    start: int
    end: int


def find_named_values(text: str, is_wanted: Callable[[str], bool]) -> Iterator[NamedValue]:
    """Yield the values whose names are wanted. They may overlap. A value never extends beyond its YAML scalar."""
    for node in _nodes_of(text):
        yield from (value for value in _values_of(node, text) if is_wanted(value.name))
    for start, end in passages_of(text):
        for name in NAME.finditer(text, start, end):
            if is_wanted(name[0]):
                yield from _values_after(name, end)


def passages_of(text: str) -> list[tuple[int, int]]:
    """Return the start and end of each scalar's content and of each comment. A text that is not YAML is one passage."""
    scalars = sorted(_content_span(node, text) for node in _nodes_of(text) if isinstance(node, yaml.ScalarNode))
    if not scalars:
        return [(0, len(text))]
    gaps = ((before[1], after[0]) for before, after in pairwise([(0, 0), *scalars, (len(text), len(text))]))
    return [*scalars, *(comment.span() for gap in gaps for comment in COMMENTS.finditer(text, *gap))]


def _values_of(node: Any, text: str) -> Iterator[NamedValue]:
    """Yield the values in one YAML mapping or list: those of keys, of a variable, and of flags."""
    if isinstance(node, yaml.MappingNode):
        for key, value in [*node.value, (child_of(node, "name"), child_of(node, "value"))]:
            if text_of(value):
                yield NamedValue(text_of(key), *_content_span(value, text))
    elif isinstance(node, yaml.SequenceNode):
        for word, following in pairwise([*node.value, None]):
            flag = FLAG.match(text, *_content_span(word, text)) if text_of(word) else None
            if flag and flag[0].endswith("="):
                yield NamedValue(flag["name"], flag.end(), flag.endpos)
            elif flag and text_of(following) and not text_of(following).startswith("--"):
                yield NamedValue(flag["name"], *_content_span(following, text))


def _values_after(name: re.Match[str], end: int) -> Iterator[NamedValue]:
    takes_argument = name[0].startswith("-") or name[0] == "auth_pass"
    for form in (*SETTINGS, ARGUMENT) if takes_argument else SETTINGS:
        if match := form.match(name.string, name.end(), end):
            yield NamedValue(name[0], *match.span(match.lastgroup or 0))
            return


def _content_span(scalar: Any, text: str) -> tuple[int, int]:
    """Return the start and end of a scalar, without its anchor, tag and quotes."""
    offset = int(text.startswith(BYTE_ORDER_MARK))
    start = scalar.start_mark.index + offset
    end = scalar.end_mark.index + offset
    opening = OPENING.match(text, start, end)
    return opening.end() if opening else start, end - 1 if scalar.style in ('"', "'") else end


def _nodes_of(text: str) -> list[Any]:
    """Return every node of every document once, or none if the text is not YAML."""
    # Only one of PyYAML's two parsers counts a byte order mark in its positions.
    parsed = parse_yaml(text.removeprefix(BYTE_ORDER_MARK))
    if parsed.error:
        return []
    nodes = list(parsed.documents)
    seen = set(nodes)
    for node in nodes:
        children = node.value if isinstance(node, yaml.SequenceNode) else []
        if isinstance(node, yaml.MappingNode):
            children = [child for pair in node.value for child in pair]
        for child in children:
            if child not in seen:
                seen.add(child)
                nodes.append(child)
    return nodes
