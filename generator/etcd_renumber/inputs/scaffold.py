"""The first files of a change, and what to do next. Nothing that is there already is touched."""

from __future__ import annotations

import os
from pathlib import Path

from etcd_renumber.assets import folder
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_schema import SCHEMA_FILE, SCHEMA_LINE, schema_text
from etcd_renumber.model.problem import Problem, Refused

EXAMPLE = "three-masters"


def example() -> dict[str, bytes]:
    """Every file of the example, path below its folder to bytes."""
    top = folder("examples") / EXAMPLE
    return {p.relative_to(top).as_posix(): p.read_bytes() for p in sorted(top.rglob("*")) if p.is_file()}


def begin(target: Path, files: dict[str, bytes]) -> None:
    """Write the files below `target`. Raises Refused, before the first one, with every file that is there already.

    A mapping that refers to the JSON Schema gets a copy of it, so that editors find it without a network.
    """
    if files.get(FILE, b"").startswith(SCHEMA_LINE.encode()) and not os.path.lexists(target / SCHEMA_FILE):
        files = files | {SCHEMA_FILE: schema_text().encode()}
    there = [target / name for name in files if (target / name).exists() or (target / name).is_symlink()]
    if there:
        hint = "nothing was written. Choose another folder, or remove the file first"
        raise Refused(
            *(Problem("this file already exists", str(path), hint=hint, code="file-exists") for path in there)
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
