"""Scripts with which `recover` calls the bash library on a host that has no change folder."""

from __future__ import annotations

import base64
import io
import shlex
import tarfile
from collections.abc import Sequence
from functools import cache

from etcd_renumber.assets import template
from etcd_renumber.render.library import library_files


def library_script(command: Sequence[str], preamble: str) -> str:
    """Return a script that contains the library, loads it, and runs the preamble and this command."""
    lines = (
        template("runbook/temporary_library.sh"),
        f"enter_temporary_folder <<'END.'\n{_packed_library()}END.",
        "source lib/all.sh </dev/null",
        "remove_temporary_folder",
        preamble,
        f"{shlex.join(command)} </dev/null\n",
    )
    return "\n".join(lines)


@cache
def _packed_library() -> str:
    """Return the library as a tar archive in base64."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, text in library_files().items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text.encode())
            tar.addfile(entry, io.BytesIO(text.encode()))
    return base64.encodebytes(archive.getvalue()).decode()
