"""Writes the first files of a change for `init` and `collect`. Existing files are never overwritten."""

from __future__ import annotations

import os
from pathlib import Path

from etcd_renumber.assets import folder
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_schema import SCHEMA_FILE, SCHEMA_LINE, schema_text
from etcd_renumber.model.problem import Problem, Refused

EXAMPLE = "three-masters"


def example_files() -> dict[str, bytes]:
    """Return the content of each file of the example, by its relative path."""
    top = folder("examples") / EXAMPLE
    return {p.relative_to(top).as_posix(): p.read_bytes() for p in sorted(top.rglob("*")) if p.is_file()}


def write_new_files(target: Path, files: dict[str, bytes]) -> None:
    """Write the files below `target`. If any of them exists, raises Refused and writes nothing.

    A mapping that refers to the JSON Schema gets a copy of it, so that editors find it without a network.
    """
    if files.get(FILE, b"").startswith(SCHEMA_LINE.encode()) and not os.path.lexists(target / SCHEMA_FILE):
        files = files | {SCHEMA_FILE: schema_text().encode()}
    existing = [target / name for name in files if (target / name).exists() or (target / name).is_symlink()]
    if existing:
        hint = "nothing was written. Choose another folder, or remove the file first"
        raise Refused(
            *(Problem("this file already exists", str(path), hint=hint, code="file-exists") for path in existing)
        )
    try:
        for name, content in files.items():
            path = target / name
            path.parent.mkdir(parents=True, exist_ok=True)
            with open(path, "xb") as file:
                file.write(content)
    except OSError as error:
        raise Refused(
            Problem(f"cannot write {error.filename}: {error.strerror}", str(target), code="file-unwritable")
        ) from None
