"""`etcd-renumber reconnect`: writes the script that makes the old addresses work again."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.artifacts.files import write_file
from etcd_renumber.artifacts.lint import lint
from etcd_renumber.cli.terminal import print_text
from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.reconnect import DEFAULT_CLIENT_PORT, DEFAULT_PEER_PORT, plan_reconnect
from etcd_renumber.render.reconnect import render_reconnect_sh

DEFAULT_SCRIPT = Path("reconnect.sh")
# Every reconnect script contains this text. The command does not overwrite any other file.
SCRIPT_MARKER = "# reconnect.sh -- "


def reconnect_command(
    mapping: Annotated[
        Path, typer.Argument(metavar="MAPPING", help="The mapping.yaml file, or the folder that contains it.")
    ],
    out: Annotated[Path, typer.Option("-o", "--out", metavar="FILE", help="The script to write.")] = DEFAULT_SCRIPT,
    client_port: Annotated[
        int, typer.Option(metavar="PORT", min=1, max=65535, help="The etcd client port.")
    ] = DEFAULT_CLIENT_PORT,
    peer_port: Annotated[
        int, typer.Option(metavar="PORT", min=1, max=65535, help="The etcd peer port.")
    ] = DEFAULT_PEER_PORT,
) -> None:
    """Make the old addresses work again, until the next reboot.

    Writes one script that changes no file. Run it on every host of the cluster. It needs only the names and addresses
    in the mapping, and no facts. For a permanent repair, use `recover`.
    """
    loaded_mapping = load_mapping(mapping)
    script = render_reconnect_sh(plan_reconnect(loaded_mapping, client_port, peer_port))
    if problems := lint({out.name: script}):
        raise Refused(*problems)
    if out.is_file() and SCRIPT_MARKER not in out.read_text(encoding="utf-8", errors="replace"):
        message = "the file already exists and is not a reconnect script"
        raise Refused(Problem(message, str(out), hint="choose another file with -o", code="output-file-exists"))
    write_file(out, script.encode())

    names = ", ".join(member.name for member in loaded_mapping.members)
    print_text(
        f"{out}: written for the etcd members {names}\n"
        "check that no member is missing: compare the list with --initial-cluster in etcd.yaml of the newest member\n"
        "next: read the script, copy it to every host of the cluster, including workers, and run on each host:\n"
        f"  sudo bash {out.name} on"
    )
