"""Reads the record that a rehearsal has left in a change folder."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.model import run


def last_rehearsal(folder: Path) -> run.Run | None:
    """Return the record of the folder's last rehearsal, or None if it is missing or cannot be read."""
    try:
        record = run.from_json((folder / run.FOLDER / run.FILE).read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return None
    # Every rehearsal has a load.
    return record if record.load else None
