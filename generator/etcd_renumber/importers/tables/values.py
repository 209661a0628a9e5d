"""Accessors for parsed JSON and YAML of unknown structure. A value of the wrong type gives an empty result."""

from __future__ import annotations

from typing import Any


def mapping_of(value: Any) -> dict[Any, Any]:
    """Return the value if it is a mapping, or else an empty mapping."""
    return value if isinstance(value, dict) else {}


def mappings_of(value: Any) -> list[dict[Any, Any]]:
    """Return the mappings in a list, or an empty list if the value is not a list."""
    return [item for item in value if isinstance(item, dict)] if isinstance(value, list) else []


def texts_of(value: Any) -> tuple[str, ...]:
    """Return the non-empty strings and integers in a list as text. A single value counts as a list of one."""
    values = value if isinstance(value, list) else [value]
    return tuple(str(item) for item in values if isinstance(item, str | int) and item != "")
