"""`etcd-renumber bundle`: packs a change folder into one archive."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.artifacts.bundle import write_bundle
from etcd_renumber.cli.options import FolderArgument
from etcd_renumber.cli.terminal import print_text


def bundle_command(
    folder: FolderArgument,
    out: Annotated[
        Path | None, typer.Option("-o", "--out", metavar="FILE", help="The archive to write. Default: FOLDER.tar.gz.")
    ] = None,
) -> None:
    """Pack a change folder and its evidence into one .tar.gz.

    The archive is reproducible: the same files always give the same checksum.
    """
    archive = out or Path(os.path.normpath(folder / ".." / f"{folder.resolve().name}.tar.gz"))
    checksum = write_bundle(folder, archive)
    print_text(f"{checksum}  {archive}")
