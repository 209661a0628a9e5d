"""`review` checks that a change folder is consistent, and reports every edit."""

import hashlib
import json
import shutil
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber import __version__
from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.lint import lint
from etcd_renumber.artifacts.manifest_review import pod_joins_existing_cluster
from etcd_renumber.artifacts.review import review
from etcd_renumber.assets import folder
from etcd_renumber.cli.main import app
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.render.library import library_checksum, library_files, release_checksum
from tests.support.problem_matcher import Expected
from tests.support.topologies import TOPOLOGIES


@pytest.fixture(scope="module")
def rendered() -> dict[str, str]:
    change = plan(load(folder("examples") / "three-masters" / "mapping.yaml"))
    return render(change)


@pytest.fixture
def change_folder(rendered: dict[str, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Provide a rendered folder. ShellCheck runs once for the clean script body, and once for each edited one."""
    monkeypatch.setattr("etcd_renumber.artifacts.review.lint", lambda files: lint(files, LINT_CACHE))
    write_folder(tmp_path / "three-masters", rendered, "any")
    return tmp_path / "three-masters"


LINT_CACHE: set[str] = set()


def errors_of(change_folder: Path) -> list[Problem]:
    return [p for p in review(change_folder) if p.severity != "note"]


def error_locations(change_folder: Path) -> set[tuple[str, str]]:
    """Return the code and the file of each error, without line numbers."""
    return {(p.code, p.place.removeprefix(f"{change_folder}/").partition(":")[0]) for p in errors_of(change_folder)}


def edit(path: Path, old: str, new: str) -> None:
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new))


def update_checksums(directory: Path) -> None:
    """Rewrite SHA256SUMS to match the edited files. Unlike tests.support.checksums, omit the deleted ones."""
    names = [line.split("  ", 1)[1] for line in (directory / SHA256SUMS).read_text().splitlines()]
    kept = [n for n in names if (directory / n).is_file()]
    text = "".join(f"{hashlib.sha256((directory / n).read_bytes()).hexdigest()}  {n}\n" for n in kept)
    (directory / SHA256SUMS).write_text(text)


def update_all_checksums(change_folder: Path) -> None:
    for host in (change_folder / "hosts").iterdir():
        if (host / SHA256SUMS).is_file():
            update_checksums(host)
    update_checksums(change_folder)


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_every_rendered_folder_is_accepted(tmp_path: Path, topology: str) -> None:
    codes = {p.code for p in review(TOPOLOGIES[topology](tmp_path).folder)}
    assert codes - {"bootstrap-member"} == {"library-of-this-release"}


def test_a_fresh_folder_has_only_notes(change_folder: Path) -> None:
    assert review(change_folder) == [
        Expected("library-of-this-release", release_checksum(), severity="note"),
        Expected("bootstrap-member", severity="note", place="hosts/master1/manifests/etcd.yaml"),
    ]
    (change_folder / "evidence").mkdir()
    (change_folder / "evidence/master1.jsonl").write_text("{}")
    assert errors_of(change_folder) == []


def test_an_edited_file_is_reported(change_folder: Path) -> None:
    edit(change_folder / "RUNBOOK.md", "CHG-1042", "CHG-1043")
    assert error_locations(change_folder) == {("checksum-mismatch", "RUNBOOK.md"), ("differs-from-plan", "RUNBOOK.md")}


def test_missing_files_extra_files_and_links_are_reported(change_folder: Path) -> None:
    (change_folder / "RUNBOOK.md").unlink()
    (change_folder / "hosts/master1/more.sh").write_text("#!/usr/bin/env bash\necho $1\n")
    (change_folder / "hosts/master2/link").symlink_to(change_folder / "change.json")
    assert error_locations(change_folder) >= {
        ("symbolic-link", "hosts/master2/link"),
        ("listed-file-missing", "RUNBOOK.md"),
        ("unlisted-file", "hosts/master1/more.sh"),
    }
    assert Expected("shellcheck-finding", "SC2086", place="hosts/master1/more.sh:2:6") in errors_of(change_folder)


RUNBOOK = "hosts/master2/runbook.sh"
ETCD = "hosts/master2/manifests/etcd.yaml"
# The file, a text in it, its replacement, and the code and file of the expected error.
EDITS = {
    "a line in a runbook": (RUNBOOK, "set -o errexit", "set +o errexit", "differs-from-plan", RUNBOOK),
    "a line at the end": (RUNBOOK, '\nmain "$@"\n', '\nmain "$@"\n:\n', "differs-from-plan", RUNBOOK),
    "an address in a runbook": (RUNBOOK, "192.168.110.11", "192.168.110.99", "differs-from-plan", RUNBOOK),
    "a command as a value": (RUNBOOK, "this_member master2", 'this_member "$(id)"', "unsafe-value", RUNBOOK),
    "another digest": (RUNBOOK, "three-masters CHG-1042 ", "three-masters CHG-1042 0", "digest-mismatch", RUNBOOK),
    "another library checksum": (RUNBOOK, release_checksum(), "0" * 64, "library-changed", "hosts/master2/lib"),
    "a library file": ("hosts/master2/lib/all.sh", "umask 077", "umask 0", "library-changed", "hosts/master2/lib"),
    "a flag in a manifest": (ETCD, "snapshot-count=10000", "snapshot-count=1", "rewrite-mismatch", ETCD),
    "an old address in a manifest": (ETCD, "192.168.110.10", "192.168.100.10", "old-address-in-manifest", ETCD),
    "a comment in a manifest": (ETCD, "status: {}", "status: {} # x", "manifest-checksum-mismatch", ETCD),
    "invalid YAML": (ETCD, "status: {}", "status: {", "invalid-yaml", ETCD),
    "change.json": ("change.json", "CHG-1042", "CHG-1043", "digest-mismatch", "run.sh"),
    "another format": ("change.json", '"format": 1', '"format": 2', "change-json-schema", "change.json"),
    "another release": ("change.json", '"templates_sha256": "', '"templates_sha256": "0', "digest-mismatch", RUNBOOK),
}


@pytest.mark.parametrize("case", EDITS)
def test_an_edit_is_reported_even_if_the_checksums_were_updated(change_folder: Path, case: str) -> None:
    file, old, new, code, place = EDITS[case]
    edit(change_folder / file, old, new)
    update_all_checksums(change_folder)
    assert (code, place) in error_locations(change_folder)


def test_a_removal_is_reported_even_if_the_checksums_were_updated(change_folder: Path) -> None:
    (change_folder / ETCD).unlink()
    shutil.rmtree(change_folder / "hosts/master1/lib")
    shutil.rmtree(change_folder / "hosts/master3")
    update_all_checksums(change_folder)
    assert error_locations(change_folder) >= {
        ("old-address-in-manifest", ETCD),
        ("library-changed", "hosts/master1/lib"),
        ("host-file-missing", "hosts/master3/runbook.sh"),
    }
    assert "library-of-this-release" not in [p.code for p in review(change_folder)]


def convert_to_other_release(change_folder: Path, library_line: str = "") -> None:
    """Turn the folder into a consistent one of another release, optionally with one more line in its library."""
    digest = hashlib.sha256((change_folder / "change.json").read_bytes()).hexdigest()[:12]
    edit(change_folder / "change.json", f'"version": "{__version__}"', '"version": "99.0.0"')
    other_digest = hashlib.sha256((change_folder / "change.json").read_bytes()).hexdigest()[:12]
    library = {**library_files(), "lib/all.sh": library_files()["lib/all.sh"] + library_line}
    edit(change_folder / "run.sh", digest, other_digest)
    for runbook in change_folder.glob("hosts/*/runbook.sh"):
        edit(runbook, digest, other_digest)
        edit(runbook, release_checksum(), library_checksum(library))
        (runbook.parent / "lib/all.sh").write_text(library["lib/all.sh"])
    update_all_checksums(change_folder)


@pytest.mark.parametrize(
    ("library_line", "code"), [("", "library-of-this-release"), ("LATER=1\n", "library-of-other-release")]
)
def test_a_folder_of_another_release_gets_a_note_and_status_0(
    change_folder: Path, library_line: str, code: str
) -> None:
    convert_to_other_release(change_folder, library_line)
    assert [p.code for p in review(change_folder)] == ["other-release", code, "bootstrap-member"]
    result = CliRunner().invoke(app, ["review", str(change_folder)])
    assert result.exit_code == 0 and "99.0.0" in result.stderr and "NOT compared" in result.stdout


def test_an_altered_library_of_another_release_is_reported(change_folder: Path) -> None:
    convert_to_other_release(change_folder, "LATER=1\n")
    edit(change_folder / "hosts/master2/lib/all.sh", "LATER=1", "LATER=2")
    update_all_checksums(change_folder)
    assert error_locations(change_folder) == {("library-changed", "hosts/master2/lib")}


def test_a_manifest_and_change_json_edited_together_fail_verification(change_folder: Path) -> None:
    path = change_folder / "hosts/master2/manifests/etcd.yaml"
    before = hashlib.sha256(path.read_bytes()).hexdigest()
    edit(path, "snapshot-count=10000", "snapshot-count=1")
    edit(change_folder / "change.json", before, hashlib.sha256(path.read_bytes()).hexdigest())
    update_all_checksums(change_folder)
    assert ("rewrite-mismatch", ETCD) in error_locations(change_folder)


def test_a_host_folder_without_a_member_is_reported(change_folder: Path) -> None:
    (change_folder / "hosts/master9").mkdir()
    (change_folder / "hosts/master9/x").write_text("x")
    assert ("unexpected-host-folder", "hosts/master9") in error_locations(change_folder)


@pytest.mark.parametrize("text", ["", "[]", "nope", "{}", "[" * 100_000, json.dumps({"format": 1, "members": []})])
def test_an_invalid_change_json_is_reported_without_a_traceback(change_folder: Path, text: str) -> None:
    (change_folder / "change.json").write_text(text)
    assert any(
        code.startswith("change-json-") for code, file in error_locations(change_folder) if file == "change.json"
    )


def test_an_unrelated_folder_is_refused(tmp_path: Path) -> None:
    for path in (tmp_path, tmp_path / "none"):
        with pytest.raises(Refused) as refused:
            review(path)
        assert [p.code for p in refused.value.problems] == ["not-a-change-folder"]


@pytest.mark.parametrize(
    ("joined", "text"),
    [
        (True, "spec: {containers: [{command: [etcd, --initial-cluster-state=existing]}]}"),
        (True, "spec: {containers: [{command: [etcd, -initial-cluster-state, existing]}]}"),
        (True, "spec: {containers: [{command: [etcd], env: [{name: ETCD_INITIAL_CLUSTER_STATE, value: existing}]}]}"),
        (False, "spec: {containers: [{command: [etcd, --initial-cluster-state=new]}]} # =existing"),
        (False, "spec: {containers: [{command: [etcd]}]} # --initial-cluster-state=existing"),
    ],
)  # fmt: skip
def test_a_manifest_that_joins_an_existing_cluster_is_recognised(joined: bool, text: str) -> None:
    assert pod_joins_existing_cluster(text) is joined
