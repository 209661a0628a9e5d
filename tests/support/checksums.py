"""Updates the SHA256SUMS files of a change folder that a test has edited."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.model.checksums import sha256


def update_checksums(folder: Path) -> None:
    """Update the checksums in a folder's SHA256SUMS."""
    names = [line.split("  ", 1)[1] for line in (folder / SHA256SUMS).read_text().splitlines()]
    (folder / SHA256SUMS).write_text("".join(f"{sha256((folder / name).read_bytes())}  {name}\n" for name in names))


def update_all_checksums(change_folder: Path) -> None:
    """Update the checksums of each host's folder, and then those of the change folder."""
    for folder in [*(change_folder / "hosts").iterdir(), change_folder]:
        if (folder / SHA256SUMS).is_file():
            update_checksums(folder)
