"""Verifies that a rewritten file differs from the original only in the addresses that move."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import chain
from typing import Any

import yaml

from etcd_renumber.manifests.kept_values import classify_scalars
from etcd_renumber.manifests.pod_schema import is_pod
from etcd_renumber.manifests.rewrite import rewrite_manifest, rewrite_scalar, rewrite_unit_file
from etcd_renumber.manifests.yaml_nodes import line_of, parse_yaml
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.problem import Problem


def verify_manifest_file(old: str, new: str, moves: Mapping[Address, Address], place: str) -> list[Problem]:
    """Verify the rewriting of any file in the manifests directory.

    kubelet does not run a file that is not a pod, such as a README. For such a file, only the text must be as planned.
    """
    if not is_pod(old) and new == rewrite_manifest(old, moves):
        return []
    return verify_manifest(old, new, moves, place)


def verify_manifest(old: str, new: str, moves: Mapping[Address, Address], place: str) -> list[Problem]:
    """Parse both texts, and check that they differ only in the moving addresses, in all documents and also in keys.

    `place` is the file's name in the problems. A syntax error is reported with its line and column.
    """
    original = parse_yaml(old)
    rewritten = parse_yaml(new)
    if error := original.error or rewritten.error:
        return [_syntax_problem(error, place)]
    hint = (
        "in the manifest on the host, write the address in full on one line, without escapes. Then collect the facts "
        "again"
    )
    before = original.documents
    after = rewritten.documents
    if len(before) != len(after):
        fact = f"the rewritten manifest has {len(after)} YAML documents, but the original has {len(before)}"
        return [Problem(fact, place, hint=hint, code="rewrite-changes-document-count")]

    kept_nodes = {node for node, reason in classify_scalars(original, moves).items() if reason}
    lines = {line_of(node) for node in _find_mismatches(before, after, kept_nodes, moves)}
    fact = "the new file keeps an old address in this line, or changes something other than an address"
    return [Problem(fact, f"{place}:{line}", hint=hint, code="rewrite-mismatch") for line in sorted(lines)]


def _syntax_problem(error: yaml.YAMLError, place: str) -> Problem:
    if isinstance(error, yaml.MarkedYAMLError):
        reason = error.problem
        if mark := error.problem_mark:
            place = f"{place}:{mark.line + 1}:{mark.column + 1}"
    else:
        reason = str(error).splitlines()[0]
    return Problem(f"invalid YAML: {reason}", place, hint="copy the file from the host again", code="invalid-yaml")


def _find_mismatches(
    before: list[Any], after: list[Any], kept_nodes: set[Any], moves: Mapping[Address, Address]
) -> Iterator[Any]:
    """Walk both trees together, and yield each node of `after` that differs from what is expected.

    Each pair of mappings or lists is entered only once, because an anchor can contain itself.
    """
    queue = list(zip(before, after, strict=True))
    seen = set()
    for old, new in queue:
        if type(old) is not type(new) or old.tag != new.tag:
            yield new
        elif isinstance(old, yaml.ScalarNode):
            expected = old.value if old in kept_nodes else rewrite_scalar(old.value, moves)
            if new.value != expected:
                yield new
        elif (old, new) not in seen:
            seen.add((old, new))
            is_mapping = isinstance(old, yaml.MappingNode)
            if len(old.value) != len(new.value) or (is_mapping and _count_keys(old) != _count_keys(new)):
                yield new
            if is_mapping:
                queue += zip(chain(*old.value), chain(*new.value), strict=False)
            else:
                queue += zip(old.value, new.value, strict=False)


def _count_keys(node: Any) -> int:
    """Count the different keys of a mapping. If two keys became the same address, a value would be lost."""
    return len({key.value for key, _ in node.value if isinstance(key.value, str)})


def verify_unit_file(old: str, new: str, moves: Mapping[Address, Address], place: str) -> list[Problem]:
    """Check that each new line is the old line with its addresses replaced, except in kept values.

    Comments are compared too.
    """
    before = old.splitlines()
    after = new.splitlines()
    if len(before) != len(after):
        return [
            Problem(
                f"the rewritten file has {len(after)} lines, but the original has {len(before)}",
                place,
                code="rewrite-changes-line-count",
            )
        ]
    return [
        Problem(
            "the new file keeps an old address in this line, or changes something other than an address",
            f"{place}:{number}",
            code="rewrite-mismatch",
        )
        for number, (old_line, new_line) in enumerate(zip(before, after, strict=True), 1)
        if rewrite_unit_file(old_line, moves) != new_line
    ]
