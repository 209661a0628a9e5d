"""Finds the templates and the examples, in a checkout and in an installed wheel."""

from __future__ import annotations

import hashlib
from functools import cache
from pathlib import Path


@cache
def folder(name: str) -> Path:
    """Return the directory `templates` or `examples`. A wheel has it inside the package, a checkout at its root."""
    in_package = Path(__file__).parent / name
    return in_package if in_package.is_dir() else Path(__file__).parents[2] / name


@cache
def template(name: str) -> str:
    """Return the text of a template. `name` is its path below templates/, with forward slashes."""
    return (folder("templates") / name).read_text(encoding="utf-8")


@cache
def templates_sha256() -> str:
    """Return a checksum of the names and bytes of all templates of a change folder.

    change.json contains it, so a change to the bash gives the plan another digest.
    The templates of reports, of `collect` and of the Ansible export are not part of a change folder.
    """
    root = folder("templates")
    checksum = hashlib.sha256()
    excluded = {root / "ansible", root / "collect"}
    for path in sorted(file for file in root.rglob("*") if file.is_file() and excluded.isdisjoint(file.parents)):
        if path.name.startswith((".", "REPORT.", "COMMANDS.")):
            continue
        line = f"{path.relative_to(root).as_posix()}\0{hashlib.sha256(path.read_bytes()).hexdigest()}\n"
        checksum.update(line.encode())
    return checksum.hexdigest()
