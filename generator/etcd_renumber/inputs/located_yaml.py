"""Reads YAML together with the line and column of every key. A duplicate key is reported as a problem."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import yaml

from etcd_renumber.inputs import decoding, limits
from etcd_renumber.manifests.yaml_nodes import CONSTRUCTOR_ERRORS
from etcd_renumber.model import lookalikes
from etcd_renumber.model.problem import Problem, Refused

# An escape such as `\uD83D` gives an unpaired surrogate, which cannot be written to a file.
SURROGATE = re.compile("[\ud800-\udfff]")
# What follows the value in `on_call: team in #sre-oncall`
HASH_WORD = re.compile(r" +#[^\s#]")
YAML_TAG = "tag:yaml.org,2002:"
# The plain words that are not text. `1042`, `22:00`, `2027-01-09` and `no` stay as they were typed.
NOT_TEXT = (
    ("null", re.compile(r"(~|null|Null|NULL|)\Z")),
    ("bool", re.compile(r"(true|True|TRUE|false|False|FALSE)\Z")),
    ("merge", re.compile(r"<<\Z")),
)


class _Loader(yaml.SafeLoader):
    yaml_implicit_resolvers: Any = {None: [(YAML_TAG + tag, pattern) for tag, pattern in NOT_TEXT]}  # noqa: RUF012


def read(path: Path) -> tuple[Any, dict[str, str], list[Problem]]:
    """Return the data, places and problems of a YAML file. `places` maps `members.0.new` to `FILE:LINE:COLUMN`.

    Scalars are text, except for true, false and null. `places` also has `PATH:key` for the key itself, `PATH:blank` if
    nothing was typed as the value, and `PATH:comment` if a word that starts with # follows the value.

    Raises Refused if the file is not exactly one valid YAML document.
    """
    content = _read_bytes(path)
    text = decoding.decode_text(content, str(path))
    if text is None:
        raise Refused(decoding.unknown_encoding_problem(content, str(path)))
    limits.check_yaml(text, str(path))
    try:
        node = yaml.compose(text, Loader=_Loader)
        has_alias = node is not None and _has_alias(node)
        data = yaml.SafeLoader("").construct_document(node) if node is not None and not has_alias else None
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        before = "\n".join(text.splitlines()[: mark.line + 1]) if mark else text
        if mistyped := list(lookalikes.find_lookalikes(before, str(path))):
            raise Refused(*mistyped) from None
        place = f"{path}:{mark.line + 1}:{mark.column + 1}" if mark else str(path)
        hint = "indent with spaces, put a space after each colon, and quote values that start with a special character"
        if "".join(before.splitlines()[-1:]).lstrip().startswith("```"):
            hint = "remove the lines with ```. They come from the Markdown page from which the text was copied"
        raise Refused(
            Problem(f"invalid YAML: {error.problem or error.context}", place, hint=hint, code="invalid-yaml")
        ) from None
    except RecursionError:
        raise limits.too_deep(str(path)) from None
    except yaml.YAMLError as error:
        raise Refused(Problem(f"invalid YAML: {error}", str(path), code="invalid-yaml")) from None
    except CONSTRUCTOR_ERRORS as error:
        hint = "remove YAML tags, such as !!int before a value"
        raise Refused(
            Problem(
                f"a value is not valid for its YAML tag or type: {error}",
                str(path),
                hint=hint,
                code="yaml-invalid-scalar",
            )
        ) from None
    if node is None:
        raise Refused(
            Problem(
                "the file is empty",
                str(path),
                hint="run `etcd-renumber init DIR` to create a mapping that you can fill in",
                code="file-empty",
            )
        )
    if has_alias:
        raise Refused(
            Problem(
                "YAML anchors and aliases are not supported",
                str(path),
                hint="replace each alias with its value",
                code="yaml-alias",
            )
        )
    places, problems = places_of(node, path, text)
    for key, place in places.items():
        if key.endswith(":key") and (character := next(filter(lookalikes.is_lookalike, key.rpartition(".")[2]), "")):
            problems.append(lookalikes.lookalike_problem(character, place))
    problems += lookalikes.find_lookalikes(text, str(path), lookalikes.NEXT_TO_ADDRESS)
    return data, places, problems


def places_of(node: yaml.Node | None, path: Path | str, text: str = "") -> tuple[dict[str, str], list[Problem]]:
    """Return the place of every key in a document, and a problem for each duplicate key."""
    places: dict[str, str] = {}
    return places, list(_walk(node, "", path, places, text)) if node is not None else []


def read_text(path: Path) -> str:
    """Return a host's file unchanged. Raises Refused if it is unreadable, exceeds a limit or is not UTF-8."""
    content = _read_bytes(path)
    try:
        text = content.decode("utf-8")
    except UnicodeDecodeError:
        hint = "copy the file from the host again with scp. An editor or a Windows shell has changed its encoding"
        raise Refused(replace(decoding.unknown_encoding_problem(content, str(path)), hint=hint)) from None
    limits.check_yaml(text, str(path))
    return text


def _read_bytes(path: Path) -> bytes:
    try:
        with open(path, "rb") as file:
            content = file.read(limits.FILE_BYTES + 1)
    except OSError as error:
        raise Refused(
            Problem(
                f"cannot read the file: {error.strerror}",
                str(path),
                hint="check the path and its permissions",
                code="file-unreadable",
            )
        ) from None
    if len(content) > limits.FILE_BYTES:
        raise limits.too_large(limits.FILE_BYTES, str(path))
    return content


def _has_alias(document: yaml.Node) -> bool:
    """Return whether the document has an alias, which makes one node appear in two places."""
    todo, seen = [document], set()
    while todo:
        node = todo.pop()
        if id(node) in seen:
            return True
        seen.add(id(node))
        if isinstance(node, yaml.MappingNode):
            todo += [part for pair in node.value for part in pair]
        elif isinstance(node, yaml.SequenceNode):
            todo += node.value
    return False


def _walk(node: yaml.Node, key: str, path: Path | str, places: dict[str, str], text: str) -> Iterator[Problem]:
    """Record the place of every value. Yield a problem for each duplicate key and unpaired surrogate."""
    places[key] = _place(path, node)
    if isinstance(node, yaml.MappingNode):
        seen: set[str] = set()
        for name, value in node.value:
            child_key = f"{key}.{name.value}" if key else str(name.value)
            if name.value in seen:
                yield Problem(
                    f"the key {name.value} appears twice",
                    _place(path, name),
                    child_key,
                    "remove one of them",
                    code="duplicate-key",
                )
            seen.add(name.value)
            yield from _walk(value, child_key, path, places, text)
            places[child_key + ":key"] = _place(path, name)
    elif isinstance(node, yaml.SequenceNode):
        for number, value in enumerate(node.value):
            yield from _walk(value, f"{key}.{number}" if key else str(number), path, places, text)
    elif SURROGATE.search(node.value):
        hint = "write the character itself instead of a \\u escape"
        yield Problem(
            f"{node.value!a} contains an incomplete Unicode character (an unpaired surrogate)",
            places[key],
            key,
            hint,
            code="unpaired-surrogate",
        )
    elif not node.style:  # type: ignore[attr-defined]
        if not node.value:
            places[key + ":blank"] = places[key]
        if HASH_WORD.match(text, node.end_mark.index):
            places[key + ":comment"] = places[key]


def _place(path: Path | str, node: yaml.Node) -> str:
    return f"{path}:{node.start_mark.line + 1}:{node.start_mark.column + 1}"
