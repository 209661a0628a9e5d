"""`etcd-renumber init`: the first files of a change, and the commands that fetch the facts."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli import messages
from etcd_renumber.cli.output import complain, say
from etcd_renumber.importers.choice import choice
from etcd_renumber.importers.draft import draft_of
from etcd_renumber.importers.read import read_bytes
from etcd_renumber.importers.reading import NAME, Table
from etcd_renumber.importers.source import content_of
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_text import cluster_name, mapping_text
from etcd_renumber.inputs.scaffold import begin, example
from etcd_renumber.model.problem import Refused


def init(
    folder: Annotated[
        Path, typer.Argument(metavar="DIR", help="The folder in which to create mapping.yaml and facts/.")
    ],
    cluster: Annotated[
        str | None,
        typer.Option(
            metavar="NAME",
            help="The name of the cluster. It also selects the rows of a table with several clusters. "
            "Default: the name of DIR.",
        ),
    ] = None,
    source: Annotated[
        str | None,
        typer.Option(
            "--from",
            metavar="FILE",
            help="Read the hosts from a CSV file or other table, the output of `etcdctl member list` or "
            "`kubectl get nodes -o wide`, an Ansible inventory or /etc/hosts. Use - for standard input.",
        ),
    ] = None,
    columns: Annotated[
        str | None,
        typer.Option(
            metavar="LIST",
            help="The meaning of the columns. List them by position, with - for a column to ignore (name,old,new,-), "
            "or by heading or variable name (name=host,old=ip,new=access_ip).",
        ),
    ] = None,
    group: Annotated[
        str | None,
        typer.Option(metavar="GROUP", help="The Ansible inventory group that contains the etcd members."),
    ] = None,
    is_example: Annotated[
        bool, typer.Option("--example", help="Write an example with three control plane nodes and their facts.")
    ] = False,
) -> None:
    """Create mapping.yaml for a new change. Never overwrites a file."""
    if is_example:
        if source or cluster or columns or group:
            raise typer.BadParameter("--example cannot be combined with --from, --cluster, --columns or --group")
        begin(folder, example())
        say(f"wrote a complete example to {folder}/{FILE} and {folder}/facts\nnext: etcd-renumber plan {folder}")
        return
    if (columns is not None or group is not None) and not source:
        raise typer.BadParameter("--columns and --group need --from")
    if (folder / FILE).is_file() and not source and not cluster:
        say(f"{folder}/{FILE} already exists and was not changed\n{messages.next_steps(folder)}")
        return
    table = read_bytes(content_of(source), source, choice(columns, group, cluster)) if source else Table()
    if table.problems:
        raise Refused(*table.problems)
    if table.rows:
        say(f"members found in the input:\n{messages.understood(table)}")
    complain(table.warnings)
    begin(folder, {FILE: mapping_text(draft_of(_cluster(cluster, folder), table)).encode()})
    say(f"{folder}/{FILE}: fill in the change ID and any other missing values\n")
    say(messages.next_steps(folder, is_open=not table.rows))


def _cluster(given: str | None, folder: Path) -> str:
    if given is None:
        return cluster_name(folder)
    if not NAME.fullmatch(given):
        raise typer.BadParameter(f"--cluster {given!r}: use at most 63 letters, digits, dots, hyphens and underscores")
    return given
