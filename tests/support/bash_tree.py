"""Parses bash with shfmt, and lists its commands and functions."""

from __future__ import annotations

import functools
import json
import subprocess
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from harness.paths import TEMPLATES

BIN = Path(sys.executable).parent
BASH = sorted(TEMPLATES.glob("lib/**/*.sh"))


@dataclass(frozen=True)
class Call:
    """A command as it is written, with the function that contains it and its place."""

    text: str
    words: tuple[str, ...]
    function: str
    place: str

    @property
    def name(self) -> str:
        return self.words[0]


@functools.cache
def parse(file: Path) -> tuple[bytes, object]:
    source = file.read_bytes()
    result = subprocess.run([BIN / "shfmt", "--to-json"], input=source, capture_output=True, check=True)
    return source, json.loads(result.stdout)


def nodes(tree: object, function: str = "") -> Iterator[tuple[dict[str, object], str]]:
    """Yield every node of a syntax tree with the name of the function that contains it."""
    if isinstance(tree, list):
        for entry in tree:
            yield from nodes(entry, function)
    elif isinstance(tree, dict):
        if tree.get("Type") == "FuncDecl":
            function = tree["Name"]["Value"]
        yield tree, function
        for value in tree.values():
            yield from nodes(value, function)


def source_of(source: bytes, node: dict) -> str:  # type: ignore[type-arg]
    return source[node["Pos"]["Offset"] : node["End"]["Offset"]].decode()


@functools.cache
def calls(file: Path) -> tuple[Call, ...]:
    return tuple(_calls(file))


def _calls(file: Path) -> Iterator[Call]:
    source, tree = parse(file)
    for node, function in nodes(tree):
        if node.get("Type") == "CallExpr" and node.get("Args"):
            args: list[dict] = node["Args"]  # type: ignore[assignment,type-arg]
            location = f"{file.parent.name}/{file.name}:{args[0]['Pos']['Line']}"
            yield Call(source_of(source, node), tuple(source_of(source, a) for a in args), function, location)


@functools.cache
def functions(files: Iterable[Path] = BASH) -> frozenset[str]:
    return frozenset(
        node["Name"]["Value"]  # type: ignore[index]
        for file in files
        for node, _ in nodes(parse(file)[1])
        if node.get("Type") == "FuncDecl"
    )


def references(file: Path) -> dict[str, set[str]]:
    """Return the words that each function uses in its commands. The key "" is for commands outside functions.

    A function's name may also be an argument, as in `require 3 has_address` or `trap 'on_signal 1' HUP`.
    """
    words_by_function: dict[str, set[str]] = {}
    for call in calls(file):
        words = call.words[1].strip("'\"").split() if call.name == "trap" else call.words
        words_by_function.setdefault(call.function, set()).update(words)
    return words_by_function
