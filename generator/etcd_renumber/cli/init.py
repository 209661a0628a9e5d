"""`etcd-renumber init`: the first files of a change, and the commands that fetch the facts."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli import messages
from etcd_renumber.cli.output import say
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_text import cluster_name, mapping_text
from etcd_renumber.inputs.scaffold import begin, example
from etcd_renumber.inputs.tables.choice import choice
from etcd_renumber.inputs.tables.read import read_bytes
from etcd_renumber.inputs.tables.reading import NAME, Table
from etcd_renumber.model.decoding import content_of
from etcd_renumber.model.errors import Refused


def init(
    folder: Annotated[Path, typer.Argument(metavar="DIR", help="The folder for mapping.yaml and facts/.")],
    cluster: Annotated[
        str | None, typer.Option(metavar="NAME", help="The cluster's name; default: the folder's.")
    ] = None,
    source: Annotated[
        str | None,
        typer.Option(
            "--from",
            metavar="FILE",
            help="A CSV or table, `etcdctl member list`, `kubectl get nodes -o wide`, an Ansible inventory, /etc/hosts; "
            "- for standard input.",
        ),
    ] = None,
    columns: Annotated[
        str | None,
        typer.Option(
            metavar="LIST",
            help="What the columns are, in their order, `-` for one that is not read: name,old,new,-. "
            "Or by titles or variables: name=host,old=ip,new=access_ip.",
        ),
    ] = None,
    group: Annotated[
        str | None,
        typer.Option(metavar="GROUP", help="The group of an Ansible inventory whose hosts are the members."),
    ] = None,
    is_example: Annotated[
        bool, typer.Option("--example", help="Write an example of three masters, facts included.")
    ] = False,
) -> None:
    """Start a change: write mapping.yaml, say what comes next. Overwrites nothing."""
    if is_example:
        if source or cluster or columns or group:
            raise typer.BadParameter("--example takes none of --from, --cluster, --columns and --group")
        begin(folder, example())
        say(f"{folder}/{FILE} and {folder}/facts: an example, complete\nnext: etcd-renumber plan {folder}")
        return
    if (columns is not None or group is not None) and not source:
        raise typer.BadParameter("--columns and --group are about the table of --from: name one")
    if (folder / FILE).is_file() and not source and not cluster:
        say(f"{folder}/{FILE} is there, and stays as it is\n{messages.next_steps(folder)}")
        return
    table = read_bytes(content_of(source), source, choice(columns, group)) if source else Table()
    if table.problems:
        raise Refused(*table.problems)
    if table.rows:
        say(f"understood, from {source}:\n{messages.understood(table)}")
    begin(folder, {FILE: mapping_text(_cluster(cluster, folder), table.rows).encode()})
    say(f"{folder}/{FILE}: fill in the id of this change, and whatever else is missing\n")
    say(messages.next_steps(folder, is_open=not table.rows))


def _cluster(given: str | None, folder: Path) -> str:
    if given is None:
        return cluster_name(folder)
    if not NAME.fullmatch(given):
        raise typer.BadParameter(f"--cluster {given!r}: use letters, digits, dot, dash and underscore, at most 63")
    return given
