"""Every release has an archive of its code, which is small and needs only the packages that every user has."""

from __future__ import annotations

import ast
import re
import sys
import tarfile
from collections.abc import Iterator

import pytest

from etcd_renumber import __version__
from etcd_renumber.artifacts.earlier_releases import ARCHIVES, COMPARE_SINCE_0_4, RELEASES, Release, run_in_release
from harness.paths import ROOT

# The package that installs a module, if their names differ.
PACKAGE_OF = {"yaml": "pyyaml", "pydantic_core": "pydantic", "typing_extensions": "typing-extensions"}
LIST_MODULES = """
import os, {render_module}, etcd_renumber.reports.command_audit
result = [os.path.relpath(module.__file__) for name, module in sys.modules.items() if name.startswith("etcd_renumber")]
"""


def test_every_dated_version_in_the_changelog_has_an_archive() -> None:
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    dated = set(re.findall(r"(?m)^## \[(\S+)\] - \d{4}-\d\d-\d\d", changelog))
    # The commit of a release cannot contain its own archive.
    earlier = dated - {__version__}
    assert {release.version for release in RELEASES} == earlier
    assert {path.name.removesuffix(".tar.gz") for path in ARCHIVES.glob("*.tar.gz")} == earlier


def test_only_a_release_has_the_version_of_a_release() -> None:
    """A folder does not identify the Python code that rendered it, so changed code needs another version."""
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    first_heading = re.findall(r"(?m)^## (.*)", changelog)[0]
    assert ".dev" in __version__ or first_heading.startswith(f"[{__version__}] - ")


def modules_of(release: Release) -> dict[str, bytes]:
    """Return the source of each archived module, by path."""
    with tarfile.open(ARCHIVES / f"{release.version}.tar.gz") as tar:
        files = ((entry.name, tar.extractfile(entry)) for entry in tar if entry.name.endswith(".py"))
        return {name: file.read() for name, file in files if file}


def imports_of(source: bytes) -> Iterator[str]:
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield node.module


@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.version)
def test_an_archive_imports_only_dependencies_of_the_package(release: Release) -> None:
    (declared,) = re.findall(r"(?ms)^dependencies = \[(.*?)\]$", (ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    imported = {name.partition(".")[0] for source in modules_of(release).values() for name in imports_of(source)}
    needed = {PACKAGE_OF.get(name, name) for name in imported - sys.stdlib_module_names - {"etcd_renumber"}}
    assert needed and needed <= set(re.findall(r'"([a-z][\w-]*)', declared))


@pytest.mark.parametrize(
    "release",
    [release for release in RELEASES if release.compare == COMPARE_SINCE_0_4],
    ids=lambda release: release.version,
)
def test_an_archive_has_only_the_modules_for_rendering_and_the_audit(release: Release) -> None:
    used = run_in_release(release, LIST_MODULES.format(render_module=release.render_module), None)
    assert set(used) == modules_of(release).keys()
