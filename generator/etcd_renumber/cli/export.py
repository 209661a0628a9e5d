"""`etcd-renumber export`: change folders for the tool that runs a fleet."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli.output import complain, say
from etcd_renumber.export.ansible import INVENTORY, export_fleet


def ansible(
    folders: Annotated[list[Path], typer.Argument(metavar="FOLDER", help="Change folders, in rollout order.")],
    out: Annotated[Path, typer.Option("-o", "--out", metavar="DIR", help="The output folder.")] = Path("fleet"),
) -> None:
    """Write an Ansible inventory and two playbooks.

    clusters.yml runs each cluster's run.sh on a jump host, in waves. hosts.yml runs the steps of one cluster directly
    on its hosts.
    """
    folders = list(dict.fromkeys(folders))  # `out/canary out/*` puts one first
    complain(export_fleet(folders, out))
    say(f"{out}: wrote {INVENTORY}, clusters.yml and hosts.yml; change folders: {len(folders)}")
    say(f"next: read {out}/clusters.yml, then run ansible-playbook -i {out}/{INVENTORY} {out}/clusters.yml --check")
