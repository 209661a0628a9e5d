"""`etcd-renumber export`: exports change folders for a tool that manages many clusters."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli.options import PlainUsageCommand
from etcd_renumber.cli.terminal import print_problems, print_text
from etcd_renumber.export.ansible import INVENTORY, export_fleet

export_commands = typer.Typer(
    help="Export change folders for a tool that manages many clusters.", no_args_is_help=True, rich_markup_mode=None
)


@export_commands.command("ansible", cls=PlainUsageCommand)
def export_ansible_command(
    folders: Annotated[list[Path], typer.Argument(metavar="FOLDER", help="Change folders, in rollout order.")],
    out: Annotated[Path, typer.Option("-o", "--out", metavar="DIR", help="The output folder.")] = Path("fleet"),
) -> None:
    """Write an Ansible inventory and two playbooks.

    clusters.yml runs each cluster's run.sh on a jump host, in waves. hosts.yml runs the steps of one cluster directly
    on its hosts.
    """
    # A folder that is named twice keeps its first position, so `out/canary out/*` puts the canary first.
    folders = list(dict.fromkeys(folders))
    print_problems(export_fleet(folders, out))
    print_text(
        f"{out}: wrote {INVENTORY}, clusters.yml and hosts.yml; change folders: {len(folders)}\n"
        f"next: read {out}/clusters.yml, then run ansible-playbook -i {out}/{INVENTORY} {out}/clusters.yml --check"
    )
