"""Many change folders, all or none: each is a draft beside its place until the last one has been rendered."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from etcd_renumber.artifacts.write import SUMS, may_write, mode_of, sums_of, write
from etcd_renumber.model.problem import refusing


@contextmanager
def drafts_in(out: Path) -> Iterator[Path]:
    """A hidden folder on the file system of `out`, gone afterwards. So is `out`, where it was made for nothing."""
    is_new = not out.exists()
    with refusing(out, "choose another folder with -o"):
        out.mkdir(parents=True, exist_ok=True)
        drafts = tempfile.TemporaryDirectory(prefix=".drafts-", dir=out)
    try:
        yield Path(drafts.name)
    finally:
        drafts.cleanup()
        if is_new:
            with suppress(OSError):
                out.rmdir()


def write_draft(draft: Path, folder: Path, files: dict[str, str], digest: str) -> None:
    """What is to become `folder`. Raises Refused where `write` would."""
    with refusing(folder, "fix the cause and render again; nothing was written"):
        may_write(folder, files, digest)
        for below in sorted({os.path.dirname(name) for name in files}):
            os.makedirs(f"{draft}/{below}")
        for name, text in files.items():
            with open(f"{draft}/{name}", "xb") as file:
                file.write(text.encode())
                os.fchmod(file.fileno(), mode_of(name))


def put_in_place(draft: Path, folder: Path, digest: str) -> str:
    """A new folder by one rename; one that is there keeps what people have added. Says which it was. Raises Refused."""
    with refusing(folder, "fix the cause and render again"):
        if not folder.exists():
            draft.rename(folder)
            return "new"
        files = {name: (draft / name).read_bytes().decode() for name in [SUMS, *dict(sums_of(draft))]}
    done = write(folder, files, digest)
    return "changed" if done.added or done.changed or done.removed else "unchanged"
