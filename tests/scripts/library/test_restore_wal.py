"""With --wal-dir, `restore` and its undo swap the write-ahead log together with the data."""

from __future__ import annotations

import subprocess
from itertools import count
from pathlib import Path

import pytest

from harness.paths import TEMPLATES

RESTORE, UNDO = "switch_to_restored_data", "switch_to_old_data"
OLD = {"db": "old", "0-0.wal": "old", "1-9.wal": "old"}
NEW = {"db": "new", "0-0.wal": "new"}
# Exits before the command with this number. Waiting for the disk would only make the test slow.
SETUP = """set -o errexit -o nounset -o pipefail
source {templates}/lib/methods/restore.sh
DATA_DIR={root}/data WAL_DIR={root}/wal DIGEST=d snapshot_id=s commands_run=0
run() {{
  ((++commands_run != {stop_at})) || exit 1
  [[ $1 == sync ]] || "$@"
}}
"""


def write_files(folder: Path, files: dict[str, str]) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_text(text)


def write_restored_host(root: Path) -> Path:
    """Write the data of a host on which the snapshot has been restored beside the old data."""
    write_files(root / "data/member", {"db": "old"})
    write_files(root / "wal", {"0-0.wal": "old", "1-9.wal": "old"})
    write_files(root / "data/.etcd-renumber-d/new-s", {"db": "new"})
    write_files(root / "data/.etcd-renumber-d/new-s/wal-copy", {"0-0.wal": "new"})
    return root


def completes(root: Path, function: str, stop_at: int = 0) -> bool:
    code = SETUP.format(templates=TEMPLATES, root=root, stop_at=stop_at) + function
    result = subprocess.run(["bash", "-c", code], capture_output=True, text=True, check=False)
    assert result.stderr == ""
    return result.returncode == 0


def files_in_use(root: Path) -> dict[str, str]:
    """Return the files with which etcd would start. A remaining copy of the log fails here."""
    return {path.name: path.read_text() for path in (*root.glob("data/member/*"), *root.glob("wal/*"))}


@pytest.mark.parametrize(("next_function", "expected"), [(RESTORE, NEW), (UNDO, OLD)])
@pytest.mark.parametrize("interrupted", [RESTORE, UNDO])
def test_after_an_interruption_at_any_command_both_directions_work(
    interrupted: str, next_function: str, expected: dict[str, str], tmp_path: Path
) -> None:
    for stop_at in count(1):
        root = write_restored_host(tmp_path / str(stop_at))
        if interrupted == UNDO:
            assert completes(root, RESTORE)
        has_completed = completes(root, interrupted, stop_at)
        assert completes(root, next_function) and files_in_use(root) == expected
        if has_completed:
            break
    assert stop_at > 10


def test_what_the_restored_etcd_has_written_survives_an_undo(tmp_path: Path) -> None:
    root = write_restored_host(tmp_path)
    assert completes(root, RESTORE)
    write_files(root / "wal", {"1-5.wal": "later"})
    assert completes(root, UNDO) and files_in_use(root) == OLD
    assert completes(root, RESTORE) and files_in_use(root) == NEW | {"1-5.wal": "later"}


def test_a_host_that_has_lost_its_data_and_its_log_is_restored(tmp_path: Path) -> None:
    write_files(tmp_path / "data/.etcd-renumber-d/new-s", {"db": "new"})
    write_files(tmp_path / "data/.etcd-renumber-d/new-s/wal-copy", {"0-0.wal": "new"})
    assert completes(tmp_path, RESTORE) and files_in_use(tmp_path) == NEW
    assert completes(tmp_path, UNDO) and files_in_use(tmp_path) == {}


def test_a_log_directory_that_is_a_link_stays_one(tmp_path: Path) -> None:
    root = write_restored_host(tmp_path)
    (root / "wal").rename(root / "disk")
    (root / "wal").symlink_to("disk")
    assert completes(root, RESTORE) and files_in_use(root) == NEW and (root / "wal").is_symlink()
