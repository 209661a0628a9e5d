"""The JSON Schema of mapping.yaml, for editors. It is generated from the model, and the tool itself does not use it."""

from __future__ import annotations

import json
from typing import Any

from etcd_renumber.model.mapping import Mapping, adapter
from etcd_renumber.model.mapping_keys import keys_of

SCHEMA_FILE = "mapping.schema.json"
SCHEMA_LINE = f"# yaml-language-server: $schema={SCHEMA_FILE}"


def schema_text() -> str:
    """Return the schema as the text of a file."""
    generated = adapter().json_schema(ref_template="#/definitions/{model}")
    sections = {name: _section(section) for name, section in generated.pop("$defs").items()}
    generated["properties"] = {name: generated["properties"][name] for name in keys_of(Mapping)}
    # In the file, `stays: true` takes the place of `new`.
    sections["Member"] |= {
        "required": ["name", "old"],
        "if": {"properties": {"stays": {"const": True}}, "required": ["stays"]},
        "else": {"required": ["new"]},
    }
    # Draft 7 is the newest version that all common editors support.
    head = {"$schema": "http://json-schema.org/draft-07/schema#", "title": "etcd-renumber mapping"}
    return json.dumps(head | _section(generated) | {"definitions": sections}, indent=2) + "\n"


def _section(generated: dict[str, Any]) -> dict[str, Any]:
    """Return a section without pydantic's titles, and without defaults that only mean "not set"."""
    properties = {
        name: {word: value for word, value in sorted(key.items()) if word != "title" and value not in ("", [], None)}
        for name, key in generated["properties"].items()
    }
    required = {"required": generated["required"]} if "required" in generated else {}
    return {"type": "object", "additionalProperties": False, **required, "properties": properties}
