"""Today's code works from an archive, as it must once it is an earlier release."""

import tarfile
from pathlib import Path

import pytest

from etcd_renumber import __version__
from etcd_renumber.artifacts import earlier_releases
from etcd_renumber.artifacts.earlier_releases import COMPARE_SINCE_0_4, Release, render_with, run_in_release
from etcd_renumber.assets import templates_sha256
from harness.paths import ROOT

PACKAGE = "generator/etcd_renumber"
# An archive never has these. test_archives.py checks that it has no other unused module.
NOT_ARCHIVED = (f"{PACKAGE}/artifacts/releases", f"{PACKAGE}/cli", f"{PACKAGE}/rehearsal", "templates/ansible")
RENDERED_EXAMPLE = ROOT / "out/three-masters"


def test_an_archive_renders_the_example_and_compares_commands(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with tarfile.open(tmp_path / f"{__version__}.tar.gz", "w") as archive:
        for name in (PACKAGE, "templates"):
            archive.add(ROOT / name, name, filter=lambda entry: None if entry.name in NOT_ARCHIVED else entry)
    monkeypatch.setattr(earlier_releases, "ARCHIVES", tmp_path)
    release = Release(__version__, templates_sha256(), "etcd_renumber.render.change_folder", COMPARE_SINCE_0_4)
    change_json = (RENDERED_EXAMPLE / "change.json").read_text(encoding="utf-8")

    files = render_with(release, change_json)
    assert files["SHA256SUMS"] == (RENDERED_EXAMPLE / "SHA256SUMS").read_text(encoding="utf-8")

    command = {"host": "master1", "verb": "apply", "phase": "move", "line": "systemctl stop sshd", "done": True}
    request = {"change": change_json, "digest": "0" * 12, "commands": [command]}
    is_exact, problems = run_in_release(release, release.compare, request)
    assert not is_exact and "unexpected-command" in {problem["code"] for problem in problems}
