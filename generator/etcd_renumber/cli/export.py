"""`etcd-renumber export`: change folders for the tool that runs a fleet."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.change_folder.ansible import INVENTORY, export
from etcd_renumber.cli.output import complain, say


def ansible(
    folders: Annotated[list[Path], typer.Argument(metavar="FOLDER", help="Change folders, in the order of the waves.")],
    out: Annotated[Path, typer.Option("-o", "--out", metavar="DIR", help="Where it is written.")] = Path("fleet"),
) -> None:
    """Write an inventory and two playbooks.

    clusters.yml lets a jump host carry out run.sh of each cluster, in waves. hosts.yml carries out the lines of one cluster itself.
    """
    folders = list(dict.fromkeys(folders))  # `out/canary out/*` puts one first
    complain(export(folders, out))
    say(f"{out}: {INVENTORY}, clusters.yml, hosts.yml; change folders: {len(folders)}")
    say(f"next: read {out}/clusters.yml, then: ansible-playbook -i {out}/{INVENTORY} {out}/clusters.yml --check")
