"""Writing a change folder replaces rendered files, and never loses a user's files."""

import contextlib
import hashlib
import os
from pathlib import Path

import pytest

from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.model.problem import Problem, Refused


def checksum_of(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def with_checksums(**content: str) -> dict[str, str]:
    """Return files with their checksums, as `render` does. In a name, `__` means a slash and `_sh` means `.sh`."""
    named = {name.replace("__", "/").replace("_sh", ".sh"): text for name, text in content.items()}
    return named | {SHA256SUMS: "".join(f"{checksum_of(named[n])}  {n}\n" for n in sorted(named))}


FIRST = with_checksums(hosts__m1__runbook_sh="one\n", hosts__m1__manifests__a="a\n", RUNBOOK="page\n")
SECOND = with_checksums(hosts__m1__runbook_sh="two\n", hosts__m2__runbook_sh="new\n", RUNBOOK="page\n")


def refusal(folder: Path, content: dict[str, str], digest: str = "d") -> tuple[Problem, ...]:
    before = read_tree(folder)
    with pytest.raises(Refused) as refused:
        write_folder(folder, content, digest)
    assert read_tree(folder) == before, "a refusal changed something"
    return refused.value.problems


def codes(folder: Path, content: dict[str, str], digest: str = "d") -> list[str]:
    return [p.code for p in refusal(folder, content, digest)]


def read_tree(folder: Path) -> dict[str, bytes | None]:
    paths = sorted(folder.rglob("*")) if folder.is_dir() else []
    return {str(p.relative_to(folder)): p.read_bytes() if p.is_file() else None for p in paths}


def test_a_first_rendering_writes_everything_with_its_modes(tmp_path: Path) -> None:
    out = tmp_path / "out" / "prod"
    assert write_folder(out, FIRST, "d").added == tuple(sorted(FIRST))
    assert {n: (out / n).read_bytes().decode() for n in FIRST} == FIRST
    assert {n: (out / n).stat().st_mode & 0o777 for n in FIRST} == {
        n: 0o755 if n.endswith(".sh") else 0o644 for n in FIRST
    }
    assert not [n for n in read_tree(out) if "/." in f"/{n}"]


def test_rendering_again_only_repairs_file_modes(tmp_path: Path) -> None:
    write_folder(tmp_path / "p", FIRST, "d")
    (tmp_path / "p/hosts/m1/runbook.sh").chmod(0o600)
    before = (tmp_path / "p/RUNBOOK").stat()
    written = write_folder(tmp_path / "p", FIRST, "d")
    assert (written.added, written.changed, written.removed) == ((), (), ())
    assert written.same == tuple(sorted(FIRST))
    assert (tmp_path / "p/RUNBOOK").stat().st_mtime_ns == before.st_mtime_ns
    assert (tmp_path / "p/hosts/m1/runbook.sh").stat().st_mode & 0o777 == 0o755


def test_another_plan_replaces_and_removes_only_what_was_rendered(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, FIRST, "d")
    (out / "notes.txt").write_text("mine")
    (out / "hosts/m1/own.sh").write_text("mine")
    written = write_folder(out, SECOND, "e")
    assert written.added == ("hosts/m2/runbook.sh",)
    assert written.changed == (SHA256SUMS, "hosts/m1/runbook.sh")
    assert written.removed == ("hosts/m1/manifests/a",)
    assert written.same == ("RUNBOOK",)
    assert not (out / "hosts/m1/manifests").exists()
    assert (out / "notes.txt").read_text() == (out / "hosts/m1/own.sh").read_text() == "mine"


def test_every_edited_file_is_reported_including_those_to_be_removed(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, FIRST, "d")
    (out / "hosts/m1/runbook.sh").write_text("edited")
    (out / "hosts/m1/manifests/a").write_text("edited")
    assert [(p.code, p.place) for p in refusal(out, SECOND)] == [
        ("rendered-file-edited", str(out / "hosts/m1/manifests/a")),
        ("rendered-file-edited", str(out / "hosts/m1/runbook.sh")),
    ]


def test_a_deleted_file_is_written_again(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, FIRST, "d")
    (out / "RUNBOOK").unlink()
    assert write_folder(out, FIRST, "d").added == ("RUNBOOK",)


def test_a_user_file_at_the_path_of_a_new_file_is_kept(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, FIRST, "d")
    (out / "hosts/m2").mkdir()
    (out / "hosts/m2/runbook.sh").write_text("mine")
    assert codes(out, SECOND) == ["file-in-the-way"]


def test_unrelated_folders_are_refused(tmp_path: Path) -> None:
    (tmp_path / "p").mkdir()
    assert write_folder(tmp_path / "p", FIRST, "d").added
    (tmp_path / "q").mkdir()
    (tmp_path / "q/x").write_text("x")
    assert codes(tmp_path / "q", FIRST) == ["output-not-empty"]
    (tmp_path / "file").write_text("x")
    assert codes(tmp_path / "file", FIRST) == ["output-not-a-folder"]
    (tmp_path / "link").symlink_to(tmp_path / "p")
    assert codes(tmp_path / "link", FIRST) == ["output-is-link"]


def test_links_that_leave_the_folder_are_not_followed(tmp_path: Path) -> None:
    out, outside = tmp_path / "p", tmp_path / "away"
    write_folder(out, FIRST, "d")
    (out / "hosts/m1").rename(outside)
    (out / "hosts/m1").symlink_to(outside)
    (out / "RUNBOOK").rename(tmp_path / "page")
    (out / "RUNBOOK").symlink_to(tmp_path / "page")
    assert codes(out, SECOND) == ["link-in-the-way"] * 3
    assert (outside / "runbook.sh").read_text() == "one\n"


def test_a_directory_at_the_path_of_a_file_is_refused(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, FIRST, "d")
    (out / "hosts/m2/runbook.sh").mkdir(parents=True)
    assert codes(out, SECOND) == ["folder-in-the-way"]


@pytest.mark.parametrize("name", ["../x", "/x", "a/../x", "a\nb", "a\\b", "./x", "a//b", "", "."])
def test_paths_outside_the_folder_are_refused_in_files_and_checksums(tmp_path: Path, name: str) -> None:
    assert codes(tmp_path / "p", FIRST | {name: "x"}) == ["unsafe-file-name"]
    write_folder(tmp_path / "q", FIRST, "d")
    (tmp_path / "x").write_text("x")
    with open(tmp_path / "q" / SHA256SUMS, "a") as file:
        file.write(f"{checksum_of('x')}  {name}\n")
    assert codes(tmp_path / "q", FIRST) == ["invalid-checksum-line"]


def test_a_started_change_cannot_be_replaced_by_another_plan(tmp_path: Path) -> None:
    out = tmp_path / "p"
    first, second = (with_checksums(**{"change.json": text}) for text in "12")
    write_folder(out, first, checksum_of("1")[:12])
    (out / "evidence").mkdir()
    write_folder(out, second, checksum_of("2")[:12])
    (out / "evidence/m1.jsonl").write_text("{}")
    assert write_folder(out, second, checksum_of("2")[:12]).same
    assert codes(out, first, checksum_of("1")[:12]) == ["change-already-started"]
    (out / "change.json").unlink()
    (problem,) = refusal(out, second, checksum_of("2")[:12])
    assert problem.code == "change-already-started" and "unknown" in problem.fact


def test_a_write_that_is_killed_at_any_point_can_be_resumed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    class Killed(BaseException):
        pass

    real_replace, calls = os.replace, 0
    for start in (None, FIRST):
        for kill_at in range(6):
            for next_files in (FIRST, SECOND):
                out = tmp_path / f"{start is FIRST}-{kill_at}-{next_files is FIRST}"
                if start:
                    write_folder(out, start, "d")
                calls = 0

                def replace_or_die(source: Path, target: Path, at: int = kill_at) -> None:
                    nonlocal calls
                    calls += 1
                    if calls > at:
                        raise Killed
                    real_replace(source, target)

                with monkeypatch.context() as patch:
                    patch.setattr(os, "replace", replace_or_die)
                    with contextlib.suppress(Killed):
                        write_folder(out, SECOND, "e")
                write_folder(out, next_files, "e")
                remaining = {n for n in read_tree(out) if (out / n).is_file()}
                assert remaining == set(next_files), kill_at


def test_a_folder_that_cannot_be_written_is_a_problem(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def raise_disk_full(*_: object) -> None:
        raise OSError(28, "No space left on device", "x")

    monkeypatch.setattr(os, "replace", raise_disk_full)
    with pytest.raises(Refused) as refused:
        write_folder(tmp_path / "p", FIRST, "d")
    assert "No space left on device" in refused.value.problems[0].fact
