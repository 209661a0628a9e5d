"""Today's commands read the inputs, change folders and evidence that earlier releases wrote."""

from __future__ import annotations

import json
import shutil
from itertools import product
from pathlib import Path

import pytest

from etcd_renumber.artifacts.earlier_releases import RELEASES
from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from etcd_renumber.model.checksums import sha256
from etcd_renumber.rehearsal.change_reader import open_change_folder
from tests.support.checksums import update_all_checksums, update_checksums
from tests.support.release_archives import LAB_FOLDERS, VERSIONS, change_folder, recorded_files, run_command, unpack

METHODS = ("rolling", "bridge", "restore")
CASES = (*METHODS, "options", "ipv6", "external", "service", "finished")
FOLDERS = [
    *((version, case) for version in VERSIONS for case in CASES),
    ("0.2.0", "unusual"),
    ("0.4.0", "whole-cluster"),
    *LAB_FOLDERS,
]
for_each_release = pytest.mark.parametrize("version", VERSIONS)
for_each_release_since_0_3 = pytest.mark.parametrize("version", VERSIONS[1:])
for_each_folder = pytest.mark.parametrize(("version", "case"), FOLDERS)


def replace_in(path: Path, old: str, new: str) -> None:
    text = path.read_text(encoding="utf-8")
    assert old in text
    path.write_text(text.replace(old, new), encoding="utf-8")


def test_every_release_whose_code_is_kept_has_test_data() -> None:
    assert tuple(release.version for release in RELEASES) == VERSIONS


@for_each_folder
def test_an_untouched_folder_passes_review_and_verify(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    problems = json.loads(run_command(0, "review", folder, "--json").stdout)["problems"]
    codes = {problem["code"] for problem in problems}
    assert "earlier-release" in codes and "other-release" not in codes
    assert ("rehearsal-passed" in codes) == (case == "finished")
    assert run_command(0, "verify", folder, "--checksums-only").codes == []


@for_each_folder
def test_earlier_input_is_planned_with_the_same_manifests(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    released = json.loads((folder / "change.json").read_text(encoding="utf-8"))
    current = json.loads(run_command(0, "plan", folder.parents[1], "--json").stdout)["change"]
    for before, after in zip(released["members"], current["members"], strict=True):
        assert before["facts"].items() <= after["facts"].items()
        assert {file: manifest["new_sha256"] for file, manifest in before["manifests"].items()} == {
            file: manifest["new_sha256"] for file, manifest in after["manifests"].items()
        }


@for_each_folder
def test_an_earlier_folder_can_be_exported_and_opened_for_a_rehearsal(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    text = (folder / "change.json").read_bytes()
    run_command(0, "export", "ansible", folder, "-o", tmp_path / "fleet")
    assert sha256(text)[:12] in (tmp_path / "fleet/inventory.yml").read_text()
    assert [step.phase for step in open_change_folder(folder).order] == [
        step["phase"] for step in json.loads(text)["order"]
    ]


@for_each_release
@pytest.mark.parametrize(
    ("file", "old", "new"),
    [
        ("RUNBOOK.md", "192.168.110.10", "192.168.110.99"),
        ("hosts/master2/runbook.sh", "192.168.110.11", "192.168.110.99"),
    ],
)
def test_an_edited_folder_is_not_signed(version: str, file: str, old: str, new: str, tmp_path: Path) -> None:
    folder = change_folder(version, "rolling", tmp_path)
    replace_in(folder / file, old, new)
    assert "checksum-mismatch" in run_command(1, "verify", folder, "--checksums-only").codes
    update_all_checksums(folder)
    assert set(run_command(2, "sign", folder, "--key", tmp_path / "unused").codes) == {"differs-from-plan"}
    assert not (folder / "signatures").exists()


def refusal_of_sign(folder: Path) -> set[str]:
    """Return the codes with which `sign` refuses a folder."""
    codes = run_command(2, "sign", folder, "--key", folder.parent / "unused").codes
    assert not (folder / "signatures").exists()
    return set(codes)


@pytest.mark.parametrize(("version", "case"), LAB_FOLDERS)
def test_an_edited_runbook_of_the_workers_is_not_signed(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    replace_in(folder / "workers/runbook.sh", "192.168.110.10", "192.168.110.99")
    assert "checksum-mismatch" in refusal_of_sign(folder)
    update_checksums(folder / "workers")
    update_all_checksums(folder)
    assert refusal_of_sign(folder) == {"differs-from-plan"}


def library_checksum_of(host: Path) -> str:
    """Return the checksum of a host's lib/, as its runbook calculates it."""
    files = sorted(host.glob("lib/**/*.sh"))
    return sha256("".join(f"{sha256(file.read_bytes())}  {file.relative_to(host)}\n" for file in files))


@pytest.mark.parametrize(("version", "case"), [("0.4.0", "rolling"), *LAB_FOLDERS])
def test_an_edited_library_is_not_signed(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    hosts = [runbook.parent for runbook in folder.rglob("runbook.sh")]
    released_checksum = library_checksum_of(hosts[0])
    for host in hosts:
        with max(host.glob("lib/**/*.sh")).open("a") as file:
            file.write("echo edited\n")
    assert {"checksum-mismatch", "library-changed"} <= refusal_of_sign(folder)

    # With every checksum updated, only the release's own rendering reveals the edit.
    for host in hosts:
        replace_in(host / "runbook.sh", released_checksum, library_checksum_of(host))
        update_checksums(host)
    update_checksums(folder)
    assert refusal_of_sign(folder) == {"differs-from-plan"}


@for_each_release
def test_review_reports_a_file_that_was_added_with_its_checksum(version: str, tmp_path: Path) -> None:
    folder = change_folder(version, "finished", tmp_path)
    (folder / "json.py").write_text("raise SystemExit('code from the folder was run')\n")
    with (folder / "SHA256SUMS").open("a") as checksums:
        checksums.write(f"{sha256((folder / 'json.py').read_bytes())}  json.py\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        assert "differs-from-plan" in run_command(1, "review", ".").codes


@for_each_release
def test_a_plan_that_its_release_cannot_read_is_an_error(version: str, tmp_path: Path) -> None:
    folder = change_folder(version, "finished", tmp_path)
    replace_in(folder / "change.json", '"ca_fingerprint"', '"renamed"')
    update_all_checksums(folder)
    assert "change-json-unusable" in run_command(1, "review", folder).codes


@for_each_release
def test_a_bundle_has_the_same_bytes_and_passes_review(version: str, tmp_path: Path) -> None:
    folder = change_folder(version, "finished", tmp_path)
    run_command(0, "bundle", folder)
    archive = folder.with_suffix(".tar.gz")
    assert sha256(archive.read_bytes()) == recorded_files(version)["bundle.sha256"][0].decode().strip()
    assert "earlier-release" in run_command(0, "review", archive).codes
    assert run_command(0, "verify", archive, "--checksums-only").codes == []


@pytest.mark.parametrize(("version", "case"), [*product(VERSIONS, [*METHODS, "finished"]), *LAB_FOLDERS])
def test_report_accepts_earlier_evidence(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    for report in folder.glob("evidence/REPORT.*"):
        report.unlink()
    assert run_command(0, "report", folder).codes == []
    assert {path.name for path in folder.glob("evidence/REPORT.*")} == {"REPORT.md", "REPORT.html"}


@for_each_release_since_0_3
def test_report_compares_commands_with_those_of_the_release(version: str, tmp_path: Path) -> None:
    folder = change_folder(version, "finished", tmp_path)
    (journal,) = folder.glob("evidence/*/master1/journal.jsonl")
    replace_in(journal, "systemctl stop kubelet", "systemctl stop sshd")
    assert set(run_command(1, "report", folder).codes) == {"unexpected-command", "missing-command"}


@pytest.mark.parametrize(("version", "case"), LAB_FOLDERS)
def test_report_finds_an_unplanned_command_on_a_worker(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    (journal,) = folder.glob("evidence/*/worker1/journal.jsonl")
    replace_in(journal, "systemctl restart kubelet", "systemctl restart sshd")
    assert "unexpected-command" in run_command(1, "report", folder).codes


@for_each_release
def test_an_earlier_rehearsal_is_read(version: str, tmp_path: Path) -> None:
    folder = change_folder(version, "finished", tmp_path)
    run = last_rehearsal(folder)
    assert run and run.passed and run.folder_sha256 == sha256((folder / "SHA256SUMS").read_bytes())


@for_each_release_since_0_3
def test_report_reads_an_earlier_ansible_export(version: str, tmp_path: Path) -> None:
    fleet, folder = unpack(version, "fleet", tmp_path), change_folder(version, "finished", tmp_path)
    run_command(1, "report", fleet)
    (evidence,) = (path for path in (folder / "evidence").iterdir() if path.is_dir())
    shutil.make_archive(str(fleet / "fetched/test" / evidence.name / "evidence"), "gztar", evidence)
    run_command(0, "report", fleet)
    assert (fleet / "REPORT.html").is_file() and (fleet / "reports/test/evidence/REPORT.md").is_file()
    run_command(0, "export", "ansible", folder, "-o", fleet)


@for_each_release
def test_render_replaces_an_earlier_folder_only_if_the_change_has_not_begun(version: str, tmp_path: Path) -> None:
    source = unpack(version, "rolling", tmp_path)
    assert run_command(2, "render", source, "-o", source / "out").codes == ["change-already-started"]
    shutil.rmtree(source / "out/test/evidence")
    run_command(0, "render", source, "-o", source / "out")
    run_command(0, "verify", source / "out/test", "--checksums-only")
