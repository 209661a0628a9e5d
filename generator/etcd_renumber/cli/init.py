"""`etcd-renumber init`: creates the mapping of a new change."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli.terminal import escape_unprintable, print_problems, print_text
from etcd_renumber.importers.draft import draft_of
from etcd_renumber.importers.formats.arrows import HEADINGS, UNKNOWN
from etcd_renumber.importers.options import parse_import_options
from etcd_renumber.importers.reader import read_bytes, read_source
from etcd_renumber.importers.results import Table
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_text import cluster_name, mapping_text
from etcd_renumber.inputs.scaffold import example_files, write_new_files
from etcd_renumber.model.mapping_types import NAME
from etcd_renumber.model.problem import Refused

# The number of skipped lines, and the number of other notes, that are shown for one table.
MAX_NOTES_SHOWN = 100


def init_command(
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
        write_new_files(folder, example_files())
        print_text(f"wrote a complete example to {folder}/{FILE} and {folder}/facts")
        print_text(f"next: etcd-renumber plan {folder}")
        return
    if (columns is not None or group is not None) and not source:
        raise typer.BadParameter("--columns and --group need --from")
    if (folder / FILE).is_file() and not source and not cluster:
        print_text(f"{folder}/{FILE} already exists and was not changed")
        print_text(_format_next_steps(folder, has_members=True))
        return

    table = (
        read_bytes(read_source(source), source, parse_import_options(columns, group, cluster)) if source else Table()
    )
    if table.problems:
        raise Refused(*table.problems)
    if table.rows:
        print_text(f"members found in the input:\n{format_imported_hosts(table)}")
    print_problems(table.warnings)

    draft = draft_of(_choose_cluster_name(cluster, folder), table)
    write_new_files(folder, {FILE: mapping_text(draft).encode()})
    print_text(f"{folder}/{FILE}: fill in the change ID and any other missing values\n")
    print_text(_format_next_steps(folder, has_members=bool(table.rows)))


def _choose_cluster_name(option: str | None, folder: Path) -> str:
    """Return the value of --cluster, or else a name that is derived from the folder."""
    if option is None:
        return cluster_name(folder)
    if not NAME.fullmatch(option):
        raise typer.BadParameter(f"--cluster {option!r}: use at most 63 letters, digits, dots, hyphens and underscores")
    return option


def format_imported_hosts(table: Table) -> str:
    """Return the hosts that were read from a table, the lines that were skipped, and the notes about the table."""
    vips = [table.api_address] if table.api_address else []
    width = max((len(row.name) for row in (*table.rows, *table.workers, *vips)), default=0)
    lines = []
    for heading, rows in (("", table.rows), (HEADINGS["worker"], table.workers), (HEADINGS["vip"], vips)):
        if heading and rows:
            lines.append(heading)
        lines += [f"  {row.name:<{width}}  {row.old} -> {row.new or UNKNOWN}" for row in rows]

    skipped = [f"line {number} contains no member: {line[:100]}" for number, line in table.skipped]
    for notes in (skipped, table.notes):
        lines += [f"  note: {escape_unprintable(note.expandtabs(1))}" for note in notes[:MAX_NOTES_SHOWN]]
        if len(notes) > MAX_NOTES_SHOWN:
            lines.append(f"  note: {len(notes) - MAX_NOTES_SHOWN:,} more notes are not shown")
    return "\n".join(lines)


def _format_next_steps(folder: Path, has_members: bool) -> str:
    """Return what the user must do between `init` and `plan`."""
    argument = shlex.quote(str(folder))
    prerequisite = "" if has_members else "add the members to the mapping, then run "
    return (
        f"next: {prerequisite}etcd-renumber collect {argument}\n"
        "      (reads each host's manifests and a public certificate over ssh, but no keys)\n"
        f"then: etcd-renumber plan {argument}\n"
        "if the cluster is down because its addresses have already changed, run instead: etcd-renumber recover"
    )
