"""Validates edited copies of the example with three control plane nodes."""

from __future__ import annotations

import shutil
from pathlib import Path

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE

MAPPING = "mapping.yaml"
ETCD = "facts/master1/manifests/etcd.yaml"
FLAG = "    - --snapshot-count=10000\n"


def problems_after(tmp: Path, *changes: tuple[str, str, str]) -> list[Problem]:
    """Return the example's problems after these replacements. Each one is (file, old text, new text)."""
    shutil.copytree(EXAMPLE, tmp / "e")
    for file, old, new in changes:
        path = tmp / "e" / file
        assert old in path.read_text(), (file, old)
        path.write_text(path.read_text().replace(old, new))
    return validate_cluster(load(tmp / "e" / "mapping.yaml"))


def pod(name: str, command: str, extra_keys: str = "") -> str:
    """Return a static pod with one container. `command` is its command, and `extra_keys` has further container keys."""
    container = f"{{name: {name}, image: '{name}:1', command: [{command}]{extra_keys and f', {extra_keys}'}}}"
    return f"apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}}}\nspec: {{containers: [{container}]}}\n"
