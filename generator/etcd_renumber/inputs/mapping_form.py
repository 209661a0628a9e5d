"""Checks the form of a mapping against the model: its keys, and the type of each value."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterator
from collections.abc import Mapping as Dict
from contextlib import suppress
from dataclasses import replace
from typing import Any

import yaml
from pydantic_core import ErrorDetails

from etcd_renumber.inputs import limits
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.mapping_keys import Key, key_at, keys_of
from etcd_renumber.model.mapping_types import InvalidValue, describe_value, invalid_choice_error
from etcd_renumber.model.problem import Problem

# 1_000_000. Anything else, such as 22:00, is not read as a number.
NUMBER = re.compile(r"[-+]?([0-9][0-9_]*|0x[0-9a-fA-F_]+)")
# admin@m1:2222, but not an IPv6 address
WITH_PORT = re.compile(r"((?:[^@]*@)?[^@:]+):([0-9]+)")
# For each error of pydantic about a type: what was expected, and the hint.
EXPECTED = {
    "bool_type": ("true or false", "write true or false"),
    "int_type": ("a whole number", "write only digits"),
    "tuple_type": ("a list", "start each entry on its own line with `- `, or write [FIRST, SECOND]"),
}


def normalize_data(data: Any, places: dict[str, str]) -> tuple[Any, list[Problem]]:
    """Return the data as the model expects it, and the problems of its keys.

    Unknown keys and keys without a value are left out. Switches and numbers are converted from text.
    """
    problems: list[Problem] = []

    def clean(value: Any, key: Key, path: str) -> Any:
        known = keys_of(key.kind)
        if isinstance(value, str):
            # `ssh: m1` is short for `ssh: [m1]`.
            return [_scalar(value, key)] if key.is_list and not known else _scalar(value, key)
        if isinstance(value, list) and key.is_list:
            entry = replace(key, is_list=False)
            return [clean(item, entry, _child_path(path, number)) for number, item in enumerate(value)]
        if not isinstance(value, dict) or not known or key.is_list:
            return value
        kept = {}
        for name, inner in value.items():
            below = _child_path(path, name)
            if name not in known:
                problems.append(_unknown_key(str(name), inner, known, below, places))
            elif inner is not None:
                kept[name] = clean(inner, known[name], below)
            elif known[name].kind is bool and f"{below}:blank" in places:
                # Someone who writes only `old_stays` does not mean the default, which is false.
                fact = f"{name} has no value"
                hint = f"write `{name}: true` or `{name}: false`"
                problems.append(Problem(fact, places[f"{below}:key"], below, hint, code="empty-value"))
        return kept

    return clean(data, Key(Mapping), ""), problems


def check_counts(data: Any, places: dict[str, str]) -> None:
    """Raise Refused if there are too many networks, each of which is compared with all others."""
    limits.check_count(len(_list_at(data, "networks")), limits.NETWORKS, "networks", place_of("networks", places))


def check_ssh_ports(data: Any, places: dict[str, str]) -> Iterator[Problem]:
    """Yield a problem for each SSH target with a port, which ssh would take as a part of the host name.

    This is not a rule of the type, because change.json of earlier releases may contain such a target.
    """
    for kind in ("members", "control_plane", "workers", "apiservers"):
        for number, host in enumerate(_list_at(data, kind)):
            for target in _list_at(host, "ssh"):
                if isinstance(target, str) and (match := WITH_PORT.fullmatch(target)):
                    key = f"{kind}.{number}.ssh"
                    fact = f"the SSH target {describe_value(target)} has a port, which ssh would take as a part of the host name"
                    hint = f"write {match[1]}, and set `Port {match[2]}` for this host in ~/.ssh/config"
                    yield Problem(fact, place_of(key, places), key, hint, code="ssh-target-with-port")


def _list_at(data: Any, key: str) -> list[Any]:
    value = data.get(key) if isinstance(data, dict) else None
    return value if isinstance(value, list) else []


def find_truncated_texts(places: Dict[str, str]) -> Iterator[Problem]:
    """Yield a note for each text that a word such as #sre-oncall follows. YAML reads that as a comment."""
    for path in (path.removesuffix(":comment") for path in places if path.endswith(":comment")):
        key = key_at(Mapping, path)
        if key and key.is_text:
            fact = f"the text of `{path}` ends before the #, because the rest of the line is a comment"
            hint = "if the rest belongs to the text, put quotes around the whole text"
            yield Problem(fact, places[path], path, hint, "note", code="text-ends-at-comment")


def problem_of(error: ErrorDetails, places: dict[str, str]) -> Problem:
    """Return an error of pydantic as a problem, with its place in the file."""
    path = ".".join(map(str, error["loc"]))
    if error["type"] == "missing" and path in places:
        hint = "write a value after the colon"
        return Problem(f"the key {error['loc'][-1]!r} has no value", places[path], path, hint, code="missing-key")
    if error["type"] == "missing":
        path, _, name = path.rpartition(".")
        hint = "add the key. `etcd-renumber init DIR` writes a mapping with all required keys"
        return Problem(f"the key {name!r} is missing", place_of(path, places), path, hint, code="missing-key")
    invalid = _explain_error(error, path)
    return Problem(str(invalid), place_of(path, places), path, invalid.hint, code=invalid.code)


def place_of(path: str, places: Dict[str, str]) -> str:
    """Return the place of a value, or of the closest entry that should contain it, or "" if neither is known."""
    while path and path not in places:
        path = path.rpartition(".")[0]
    return places.get(path, "")


def _explain_error(error: ErrorDetails, path: str) -> InvalidValue:
    kind = error["type"]
    context = error.get("ctx", {})
    value = describe_value(error["input"])
    if isinstance(context.get("error"), InvalidValue):
        return context["error"]  # type: ignore[no-any-return]
    if kind == "literal_error":
        return invalid_choice_error(error["input"], context["expected"])
    if kind == "greater_than_equal":
        hint = f"use {context['ge']} or more"
        return InvalidValue(f"{value} is less than the minimum of {context['ge']}", hint, code="number-too-small")
    if kind in EXPECTED:
        expected, hint = EXPECTED[kind]
        return InvalidValue(f"expected {expected}, but found {value}", hint, code="wrong-type")
    if not path:
        hint = "this is not a mapping file. To create one from a table, run `etcd-renumber init DIR --from FILE`"
        return InvalidValue(f"expected keys with values, but found {value}", hint, code="not-a-mapping-file")
    key = key_at(Mapping, path)
    if key and (names := list(keys_of(key.kind))):
        hint = f"write {{{names[0]}: VALUE}}. Known keys: {', '.join(names)}"
        return InvalidValue(f"expected keys with values, but found {value}", hint, code="wrong-type")
    return InvalidValue(f"{value} is not valid here: {error['msg']}", "correct the value", code="invalid-value")


def _scalar(text: str, key: Key) -> Any:
    """Return a scalar in the type of its key. The line break that `>` and `|` add at the end is not part of it."""
    text = text.rstrip("\n")
    if key.kind is bool:
        return yaml.SafeLoader.bool_values.get(text.lower(), text)
    if key.kind is int and NUMBER.fullmatch(text):
        with suppress(ValueError):
            return int(text, 16 if "x" in text else 10)
    return text


def _unknown_key(name: str, value: object, known: dict[str, Key], path: str, places: dict[str, str]) -> Problem:
    before, colon, after = name.partition(":")
    if colon and before in known:
        hint = f"put a space after the colon: `{before}: {after}`"
    elif similar := difflib.get_close_matches(name, list(known), 1):
        hint = f"did you mean {similar[0]}?"
    elif value is None and "." in path:
        hint = (
            "inside { }, a comma starts the next key. Put quotes around text that contains a comma, write a list as "
            f"[FIRST, SECOND], and give each host its own entry. Known keys: {', '.join(known)}"
        )
    else:
        hint = f"known keys: {', '.join(known)}"
    place = places.get(f"{path}:key") or place_of(path, places)
    return Problem(f"unknown key {name}", place, path, hint, code="unknown-key")


def _child_path(path: str, name: object) -> str:
    return f"{path}.{name}" if path else str(name)
