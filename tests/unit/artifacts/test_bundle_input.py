"""`review` and `verify` read the .tar.gz of `bundle`, and report every entry that a bundle cannot have."""

from __future__ import annotations

import io
import json
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.artifacts.bundle import write_bundle
from etcd_renumber.cli.main import app
from harness.scenario import hosts, make_scenario
from tests.support.command_line import codes


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_scenario(tmp_path_factory.mktemp("change"), hosts(1)).folder


@pytest.fixture(autouse=True)
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The folder for temporary files. It must be empty after each test."""
    path = tmp_path / "temporary"
    path.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(path))
    yield path
    assert list(path.iterdir()) == []


def review(path: Path) -> tuple[int, list[dict[str, str]]]:
    result = CliRunner().invoke(app, ["review", str(path), "--json"])
    return result.exit_code, json.loads(result.stdout)["problems"]


def error_codes(problems: list[dict[str, str]]) -> list[str]:
    return [p["code"] for p in problems if p["severity"] == "error"]


def archive_with(folder: Path, target: Path, name: str, kind: bytes = tarfile.REGTYPE) -> Path:
    """Pack the folder as prod/, and add one more entry."""
    with tarfile.open(target, "w:gz") as archive:
        archive.add(folder, "prod")
        entry = tarfile.TarInfo(name)
        content = (folder / "run.sh").read_bytes() if kind == tarfile.REGTYPE else b""
        entry.type, entry.size, entry.linkname = kind, len(content), "prod/run.sh"
        archive.addfile(entry, io.BytesIO(content))
    return target


@pytest.mark.parametrize("name", ["prod.tar.gz", "attachment"])
def test_a_bundle_has_the_same_result_as_its_folder(folder: Path, tmp_path: Path, temporary: Path, name: str) -> None:
    write_bundle(folder, tmp_path / name)
    status, problems = review(tmp_path / name)
    assert status == 0 and [p["code"] for p in problems] == [p["code"] for p in review(folder)[1]] != []
    assert all(p["place"].startswith(f"{tmp_path / name}/{folder.name}") for p in problems)
    assert str(temporary) not in json.dumps(problems)
    assert CliRunner().invoke(app, ["verify", str(tmp_path / name), "--checksums-only"]).exit_code == 0


def test_an_archive_of_the_folders_content_is_accepted(folder: Path, tmp_path: Path) -> None:
    with tarfile.open(tmp_path / "a.tgz", "w:gz") as archive:
        archive.add(folder, ".")
    assert review(tmp_path / "a.tgz")[0] == 0


def test_an_unlisted_file_is_reported_with_its_path_in_the_archive(folder: Path, tmp_path: Path) -> None:
    archive = archive_with(folder, tmp_path / "a.tar.gz", "prod/notes.txt")
    status, problems = review(archive)
    assert (status, [p["place"] for p in problems if p["severity"] == "error"]) == (1, [f"{archive}/prod/notes.txt"])


@pytest.mark.parametrize(
    ("name", "kind", "code"),
    [
        ("prod/link", tarfile.SYMTYPE, "archive-link"),
        ("prod/evidence/link", tarfile.LNKTYPE, "archive-link"),
        ("prod/../../outside", tarfile.REGTYPE, "archive-unsafe-name"),
        ("{tmp_path}/outside", tarfile.REGTYPE, "archive-unsafe-name"),
        ("../outside", tarfile.DIRTYPE, "archive-unsafe-name"),
        ("prod/pipe", tarfile.FIFOTYPE, "archive-special-file"),
        ("prod/run.sh", tarfile.REGTYPE, "archive-duplicate-entry"),
        ("outside", tarfile.REGTYPE, "archive-extra-entry"),
    ],
)
def test_an_invalid_entry_is_reported(folder: Path, tmp_path: Path, name: str, kind: bytes, code: str) -> None:
    archive = archive_with(folder, tmp_path / "a.tar.gz", name.format(tmp_path=tmp_path), kind)
    status, problems = review(archive)
    assert (status, error_codes(problems)) == (1, [code])
    result = CliRunner().invoke(app, ["verify", str(archive), "--checksums-only"])
    assert (result.exit_code, codes(result.stderr)) == (1, [code])
    assert list(tmp_path.rglob("outside")) == []


def test_an_unusable_archive_exits_with_status_2(folder: Path, tmp_path: Path) -> None:
    truncated, empty = tmp_path / "truncated.tar.gz", tmp_path / "empty.tar.gz"
    write_bundle(folder, truncated)
    truncated.write_bytes(truncated.read_bytes()[:2000])
    tarfile.open(empty, "w:gz").close()
    file_as_folder = archive_with(folder, tmp_path / "conflict.tar.gz", "prod/run.sh/more")
    expected = {truncated: "archive-unreadable", empty: "not-a-bundle", file_as_folder: "archive-unreadable"}
    for archive, code in expected.items():
        status, problems = review(archive)
        assert (status, error_codes(problems)) == (2, [code])
