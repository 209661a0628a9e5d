"""`etcd-renumber verify`: checks the checksums and signatures of a change folder."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.artifacts.bundle import open_folder_or_bundle
from etcd_renumber.artifacts.integrity import verify_checksums
from etcd_renumber.artifacts.signatures import Signature, verify_folder
from etcd_renumber.cli.terminal import print_problems, print_text


def verify_command(
    folder: Annotated[
        Path, typer.Argument(metavar="FOLDER", help="A change folder, such as out/prod, or its .tar.gz from `bundle`.")
    ],
    allowed_signers: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="The allowed signers, in ssh-keygen's format. Default: /etc/etcd-renumber/allowed_signers.",
        ),
    ] = None,
    needed: Annotated[
        int | None,
        typer.Option(
            metavar="N",
            min=1,
            max=99,
            help="The number of people who must have signed. Default: /etc/etcd-renumber/signatures_needed, or 1.",
        ),
    ] = None,
    checksums_only: Annotated[
        bool,
        typer.Option("--checksums-only", help="Check only the checksums. This does not show who signed the files."),
    ] = False,
) -> None:
    """Check the checksums and signatures of a change folder.

    Uses only this installed tool and runs no script from the folder. Exits with status 1 if a check fails.
    """
    if checksums_only and (allowed_signers or needed):
        raise typer.BadParameter("--checksums-only cannot be combined with --allowed-signers or --needed")
    valid_signatures: list[Signature] = []
    with open_folder_or_bundle(folder) as source:
        if checksums_only:
            problems = verify_checksums(source.folder)
        else:
            valid_signatures, problems = verify_folder(source.folder, allowed_signers, needed)
        problems = source.report(problems)
    print_problems(problems)
    for signature in valid_signatures:
        print_text(f"signed by {signature.signer}: {signature.key}")
    if problems:
        raise typer.Exit(1)
    if checksums_only:
        print_text(f"{folder}: all files match SHA256SUMS; signatures were NOT checked")
    else:
        print_text(f"{folder}: all files match the signed checksums")
