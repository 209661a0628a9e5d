"""Writing a change folder replaces rendered files, and never loses a user's files."""

import contextlib
import hashlib
import os
from pathlib import Path

import pytest

from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.model.problem import Problem, Refused


def sha(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def files(**content: str) -> dict[str, str]:
    """Return files with their checksums, as `render` does. In a name, `__` means a slash and `_sh` means `.sh`."""
    named = {name.replace("__", "/").replace("_sh", ".sh"): text for name, text in content.items()}
    return named | {SHA256SUMS: "".join(f"{sha(named[n])}  {n}\n" for n in sorted(named))}


ONE = files(hosts__m1__runbook_sh="one\n", hosts__m1__manifests__a="a\n", RUNBOOK="page\n")
TWO = files(hosts__m1__runbook_sh="two\n", hosts__m2__runbook_sh="new\n", RUNBOOK="page\n")


def refusal(folder: Path, content: dict[str, str], digest: str = "d") -> tuple[Problem, ...]:
    before = tree(folder)
    with pytest.raises(Refused) as refused:
        write_folder(folder, content, digest)
    assert tree(folder) == before, "a refusal changed something"
    return refused.value.problems


def codes(folder: Path, content: dict[str, str], digest: str = "d") -> list[str]:
    return [p.code for p in refusal(folder, content, digest)]


def tree(folder: Path) -> dict[str, bytes | None]:
    paths = sorted(folder.rglob("*")) if folder.is_dir() else []
    return {str(p.relative_to(folder)): p.read_bytes() if p.is_file() else None for p in paths}


def test_a_first_rendering_writes_everything_with_its_modes(tmp_path: Path) -> None:
    out = tmp_path / "out" / "prod"
    assert write_folder(out, ONE, "d").added == tuple(sorted(ONE))
    assert {n: (out / n).read_bytes().decode() for n in ONE} == ONE
    assert {n: (out / n).stat().st_mode & 0o777 for n in ONE} == {n: 0o755 if n.endswith(".sh") else 0o644 for n in ONE}
    assert not [n for n in tree(out) if "/." in f"/{n}"]


def test_rendering_again_only_repairs_file_modes(tmp_path: Path) -> None:
    write_folder(tmp_path / "p", ONE, "d")
    (tmp_path / "p/hosts/m1/runbook.sh").chmod(0o600)
    before = (tmp_path / "p/RUNBOOK").stat()
    written = write_folder(tmp_path / "p", ONE, "d")
    assert (written.added, written.changed, written.removed) == ((), (), ())
    assert written.same == tuple(sorted(ONE))
    assert (tmp_path / "p/RUNBOOK").stat().st_mtime_ns == before.st_mtime_ns
    assert (tmp_path / "p/hosts/m1/runbook.sh").stat().st_mode & 0o777 == 0o755


def test_another_plan_replaces_and_removes_only_what_was_rendered(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, ONE, "d")
    (out / "notes.txt").write_text("mine")
    (out / "hosts/m1/own.sh").write_text("mine")
    written = write_folder(out, TWO, "e")
    assert written.added == ("hosts/m2/runbook.sh",)
    assert written.changed == (SHA256SUMS, "hosts/m1/runbook.sh")
    assert written.removed == ("hosts/m1/manifests/a",)
    assert written.same == ("RUNBOOK",)
    assert not (out / "hosts/m1/manifests").exists()
    assert (out / "notes.txt").read_text() == (out / "hosts/m1/own.sh").read_text() == "mine"


def test_every_edited_file_is_reported_including_those_to_be_removed(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, ONE, "d")
    (out / "hosts/m1/runbook.sh").write_text("edited")
    (out / "hosts/m1/manifests/a").write_text("edited")
    assert [(p.code, p.place) for p in refusal(out, TWO)] == [
        ("rendered-file-edited", str(out / "hosts/m1/manifests/a")),
        ("rendered-file-edited", str(out / "hosts/m1/runbook.sh")),
    ]


def test_a_deleted_file_is_written_again(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, ONE, "d")
    (out / "RUNBOOK").unlink()
    assert write_folder(out, ONE, "d").added == ("RUNBOOK",)


def test_a_user_file_at_the_path_of_a_new_file_is_kept(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, ONE, "d")
    (out / "hosts/m2").mkdir()
    (out / "hosts/m2/runbook.sh").write_text("mine")
    assert codes(out, TWO) == ["file-in-the-way"]


def test_unrelated_folders_are_refused(tmp_path: Path) -> None:
    (tmp_path / "p").mkdir()
    assert write_folder(tmp_path / "p", ONE, "d").added
    (tmp_path / "q").mkdir()
    (tmp_path / "q/x").write_text("x")
    assert codes(tmp_path / "q", ONE) == ["output-not-empty"]
    (tmp_path / "file").write_text("x")
    assert codes(tmp_path / "file", ONE) == ["output-not-a-folder"]
    (tmp_path / "link").symlink_to(tmp_path / "p")
    assert codes(tmp_path / "link", ONE) == ["output-is-link"]


def test_links_that_leave_the_folder_are_not_followed(tmp_path: Path) -> None:
    out, away = tmp_path / "p", tmp_path / "away"
    write_folder(out, ONE, "d")
    (out / "hosts/m1").rename(away)
    (out / "hosts/m1").symlink_to(away)
    (out / "RUNBOOK").rename(tmp_path / "page")
    (out / "RUNBOOK").symlink_to(tmp_path / "page")
    assert codes(out, TWO) == ["link-in-the-way"] * 3
    assert (away / "runbook.sh").read_text() == "one\n"


def test_a_directory_at_the_path_of_a_file_is_refused(tmp_path: Path) -> None:
    out = tmp_path / "p"
    write_folder(out, ONE, "d")
    (out / "hosts/m2/runbook.sh").mkdir(parents=True)
    assert codes(out, TWO) == ["folder-in-the-way"]


@pytest.mark.parametrize("name", ["../x", "/x", "a/../x", "a\nb", "a\\b", "./x", "a//b", "", "."])
def test_paths_outside_the_folder_are_refused_in_files_and_checksums(tmp_path: Path, name: str) -> None:
    assert codes(tmp_path / "p", ONE | {name: "x"}) == ["unsafe-file-name"]
    write_folder(tmp_path / "q", ONE, "d")
    (tmp_path / "x").write_text("x")
    with open(tmp_path / "q" / SHA256SUMS, "a") as file:
        file.write(f"{sha('x')}  {name}\n")
    assert codes(tmp_path / "q", ONE) == ["invalid-checksum-line"]


def test_a_started_change_cannot_be_replaced_by_another_plan(tmp_path: Path) -> None:
    out = tmp_path / "p"
    first, second = (files(**{"change.json": text}) for text in "12")
    write_folder(out, first, sha("1")[:12])
    (out / "evidence").mkdir()
    write_folder(out, second, sha("2")[:12])
    (out / "evidence/m1.jsonl").write_text("{}")
    assert write_folder(out, second, sha("2")[:12]).same
    assert codes(out, first, sha("1")[:12]) == ["change-already-started"]
    (out / "change.json").unlink()
    (problem,) = refusal(out, second, sha("2")[:12])
    assert problem.code == "change-already-started" and "unknown" in problem.fact


def test_a_write_that_is_killed_at_any_point_can_be_resumed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    class Killed(BaseException):
        pass

    real, calls = os.replace, 0
    for start in (None, ONE):
        for kill_at in range(6):
            for then in (ONE, TWO):
                out = tmp_path / f"{start is ONE}-{kill_at}-{then is ONE}"
                if start:
                    write_folder(out, start, "d")
                calls = 0

                def dying(a: Path, b: Path, at: int = kill_at) -> None:
                    nonlocal calls
                    calls += 1
                    if calls > at:
                        raise Killed
                    real(a, b)

                with monkeypatch.context() as m:
                    m.setattr(os, "replace", dying)
                    with contextlib.suppress(Killed):
                        write_folder(out, TWO, "e")
                write_folder(out, then, "e")
                left = {n for n in tree(out) if (out / n).is_file()}
                assert left == set(then), kill_at


def test_a_folder_that_cannot_be_written_is_a_problem(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*_: object) -> None:
        raise OSError(28, "No space left on device", "x")

    monkeypatch.setattr(os, "replace", full)
    with pytest.raises(Refused) as refused:
        write_folder(tmp_path / "p", ONE, "d")
    assert "No space left on device" in refused.value.problems[0].fact
