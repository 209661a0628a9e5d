"""`etcd-renumber sign`: reviews a change folder and signs it."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.artifacts.integrity import require_change_folder
from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from etcd_renumber.artifacts.signatures import sign_folder
from etcd_renumber.cli.options import FolderArgument
from etcd_renumber.cli.review import REHEARSAL_FAILED, check_rehearsal
from etcd_renumber.cli.terminal import print_problems, print_text
from etcd_renumber.model.problem import Refused


def sign_command(
    folder: FolderArgument,
    key: Annotated[
        Path, typer.Option(metavar="FILE", help="A private ssh key, or the public key of a key in ssh-agent.")
    ],
    signer: Annotated[
        str | None, typer.Option(metavar="NAME", help="Your name in allowed_signers. Default: the comment of the key.")
    ] = None,
    despite_failed_rehearsal: Annotated[
        bool, typer.Option("--despite-failed-rehearsal", help="Sign even if the last rehearsal of these files failed.")
    ] = False,
) -> None:
    """Review a change folder and sign it with an ssh key.

    The signature covers SHA256SUMS and is written to signatures/.
    """
    require_change_folder(folder)
    rehearsal_status = check_rehearsal(last_rehearsal(folder), folder)
    if rehearsal_status.code == REHEARSAL_FAILED and not despite_failed_rehearsal:
        hint = "read the report, fix the cause and rehearse again, or sign with --despite-failed-rehearsal"
        raise Refused(replace(rehearsal_status, severity="error", hint=hint))
    signature_path = sign_folder(folder, key, signer, on_unchecked=print_problems)
    print_text(f"signed: {signature_path}")
