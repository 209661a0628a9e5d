"""Replaces the old addresses in manifests, unit files and environment files.

The addresses are replaced in the text, which is never serialized again. Comments, quotes, order and line endings keep
their bytes. Addresses in comments are replaced too, so that the comments remain true.
"""

from __future__ import annotations

from collections.abc import Mapping

import yaml

from etcd_renumber.manifests.kept_values import KEPT_ARGUMENT, kept_spans_of_manifest, kept_spans_of_unit
from etcd_renumber.model.addresses import Address, renumber


def rewrite_manifest(text: str, moves: Mapping[Address, Address]) -> str:
    """Return a manifest with the new addresses. Kept values, such as a token issuer or an image name, stay the same."""
    try:
        kept_spans = kept_spans_of_manifest(text, moves)
    except yaml.YAMLError:
        # `verify_manifest` reports the syntax error.
        kept_spans = []
    return _replace_addresses(text, kept_spans, moves)


def rewrite_scalar(value: str, moves: Mapping[Address, Address]) -> str:
    """Return the value of a YAML scalar with the new addresses, except in kept flags and paths."""
    return _replace_addresses(value, [match.span() for match in KEPT_ARGUMENT.finditer(value)], moves)


def rewrite_unit_file(text: str, moves: Mapping[Address, Address]) -> str:
    """Return a unit file or an environment file with the new addresses. It also works on one line or argument."""
    return _replace_addresses(text, [(span.start, span.end) for span in kept_spans_of_unit(text)], moves)


def _replace_addresses(text: str, kept_spans: list[tuple[int, int]], moves: Mapping[Address, Address]) -> str:
    """Replace the addresses outside the sorted spans. A span that begins inside an earlier one is ignored."""
    parts = []
    position = 0
    for start, end in kept_spans:
        if start >= position:
            parts += [renumber(text[position:start], moves), text[start:end]]
            position = end
    parts.append(renumber(text[position:], moves))
    return "".join(parts)
