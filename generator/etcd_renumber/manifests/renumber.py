"""Old manifest text and moves to new text, and the proof that nothing but addresses changed.

The text is never parsed and written again: addresses are exchanged where they stand, so comments (addresses in them
move too: a comment that names an address is meant to be true), quoting, order and line ends stay byte for byte.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from itertools import chain
from typing import Any

import yaml

from etcd_renumber.manifests.container import process
from etcd_renumber.manifests.identities import Kept, Reading, exchange, exchanged_value, kept, reading
from etcd_renumber.manifests.nodes import Parsed, documents, line_of, parsed
from etcd_renumber.manifests.pod import PROGRAMS, main_of
from etcd_renumber.manifests.unit import unit_manifests
from etcd_renumber.model.addresses import addresses_in, renumber
from etcd_renumber.model.change import Address, Facts, Manifest, Member
from etcd_renumber.model.problem import Problem, Refused

__all__ = ["addresses_in", "manifests_of", "prove", "renumber"]
DIGITS = re.compile("[0-9]+")


def manifests_of(facts: Facts, member: Member, moves: dict[Address, Address]) -> tuple[Manifest, ...]:
    """Every manifest of a host before and after, etcd's first, then by name; so are the files of its unit, where it has one.
    Nothing changes on a member that stays.

    Raises Refused with every manifest for which `prove` finds anything, and for a name that is itself a moving address.
    """
    here = {} if member.stays else moves
    made, problems = [], []
    if renumber(member.name, moves) != member.name:
        hint = (
            "this tool cannot make this change: a member's name is permanent, but rewriting the manifests would "
            "change it"
        )
        problems.append(
            Problem(
                f"the member name {member.name} is an IP address that changes", hint=hint, code="member-name-is-address"
            )
        )
    for file, old in facts.manifests.items():
        manifest, found = _proved(file, old, tuple(here.items()), str(facts.folder / "manifests" / file))
        problems += found
        made += [manifest] if not found else []
    of_unit, wrong_unit = unit_manifests(facts, here)
    problems += wrong_unit
    if problems:
        raise Refused(*problems)
    return (
        *of_unit,
        *sorted(made, key=lambda m: (process(m.old).name != "etcd", m.file != "etcd.yaml", m.file)),
    )


@lru_cache(maxsize=256)  # check and plan ask for the same
def _proved(
    file: str, old: str, moves: tuple[tuple[Address, Address], ...], place: str
) -> tuple[Manifest, tuple[Problem, ...]]:
    """One manifest before and after, with all that `prove` finds in it."""
    to = dict(moves)
    new = with_new_addresses(old, to)
    return Manifest(file, old, new), () if only_digits_differ(old, new, to) else tuple(prove(old, new, to, place))


def only_digits_differ(old: str, new: str, moves: Mapping[Address, Address]) -> bool:
    """True where `prove` can find nothing, which is known without parsing the new text: each address stands in a value that is
    written as it reads, as kubeadm writes them, and other digits there are the same to YAML. `review` proves in full."""
    read = parsed(old)
    if read.error or [type(node) for node in read.documents] != [yaml.MappingNode]:
        return False
    parts, done, found = [], 0, _read(old, moves)
    for node in found.scalars:
        start, end = node.start_mark.index, node.end_mark.index
        value = node.value if id(node) in found.whole else exchanged_value(node.value, moves)
        if old[start:end] != node.value or DIGITS.split(value) != DIGITS.split(node.value):
            return False
        parts += [old[done:start], value]
        done = end
    return not found.has_key and new == "".join([*parts, old[done:]])


def with_new_addresses(text: str, moves: Mapping[Address, Address]) -> str:
    """The text of a manifest with its addresses exchanged; what only looks like one (an issuer, an image) stays."""
    try:
        return exchange(text, _read(text, moves), moves)
    except yaml.YAMLError:
        return renumber(text, moves)  # `prove` says what is wrong with it


def kept_in(text: str, moves: Mapping[Address, Address]) -> list[Kept]:
    """What stays in this manifest although it holds a moving address; nothing of a text that is no YAML, which `prove` says."""
    try:
        return list(kept(_read(text, moves), moves))
    except yaml.YAMLError:
        return []


def _read(text: str, moves: Mapping[Address, Address]) -> Reading:
    return _reading(parsed(text), () if main_of(text).program in PROGRAMS else tuple(moves.items()))


@lru_cache(maxsize=64)  # by the value, not its text: a Reading knows the very nodes of one parse
def _reading(read: Parsed, lists: tuple[tuple[Address, Address], ...]) -> Reading:
    return reading(documents(read.text), dict(lists))


def prove(old: str, new: str, moves: Mapping[Address, Address], place: str) -> list[Problem]:
    """Nothing when the new text, parsed, is the old one with its addresses mapped: all documents, keys too.

    `place` is the file's name in the problems. A text that is no YAML is a problem, with line and column.
    """
    try:
        before, after = documents(old), documents(new)
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark
        where = f"{place}:{mark.line + 1}:{mark.column + 1}" if mark else place
        return [
            Problem(
                f"invalid YAML: {error.problem}", where, hint="copy the file from the host again", code="invalid-yaml"
            )
        ]
    except yaml.YAMLError as error:
        return [
            Problem(
                f"invalid YAML: {str(error).splitlines()[0]}",
                place,
                hint="copy the file from the host again",
                code="invalid-yaml",
            )
        ]
    hint = (
        "in the manifest on the host, write the address in full on one line, without escapes. Then collect the facts "
        "again"
    )
    if len(before) != len(after):
        return [
            Problem(
                f"the rewritten manifest has {len(after)} YAML documents, but the original has {len(before)}",
                place,
                hint=hint,
                code="rewrite-changes-document-count",
            )
        ]
    read = _read(old, moves)
    scalars = [*read.scalars, *(node for node in before if isinstance(node, yaml.ScalarNode))]
    values = {id(node): exchanged_value(node.value, moves) for node in scalars if id(node) not in read.whole}
    if new == old and all(values.get(id(node), node.value) == node.value for node in scalars):
        return []
    lines = sorted({line_of(node) for node in _misfits(before, after, values)})
    return [
        Problem(
            "the new file keeps an old address in this line, or changes something other than an address",
            f"{place}:{line}",
            hint=hint,
            code="rewrite-mismatch",
        )
        for line in lines
    ]


def _misfits(before: list[Any], after: list[Any], values: Mapping[int, str]) -> Iterator[Any]:
    """The nodes of `after` that are not those of `before`, with `values` for the scalars of these ids. Both trees side by side;
    each pair of mappings or lists once, so that an anchor that holds itself comes to an end."""
    todo, seen = list(zip(before, after, strict=True)), set()
    for a, b in todo:
        if type(a) is not type(b) or a.tag != b.tag:
            yield b
        elif isinstance(a.value, str):
            if values.get(id(a), a.value) != b.value:
                yield b
        elif (a, b) not in seen:
            seen.add((a, b))
            is_list = isinstance(a, yaml.SequenceNode)
            if len(a.value) != len(b.value) or (not is_list and _keys(a) != _keys(b)):
                yield b
            todo += (
                zip(a.value, b.value, strict=False) if is_list else zip(chain(*a.value), chain(*b.value), strict=False)
            )


def _keys(node: Any) -> int:
    """How many different ones a mapping has: two keys that become one address would lose a value."""
    return len({key.value for key, _ in node.value if isinstance(key.value, str)})
